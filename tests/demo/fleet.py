# tests/demo/fleet.py: generated events of a vehicle fleet, for the pipeline's demo and benchmark.
import json
import random

DEPOTS = ("Antwerp", "Hamburg", "Lyon", "Milan", "Porto")
VEHICLES = 500
FIRST_TIME_MS = 1_767_225_600_000


def events(first, count):
    """Events number `first` and following. The same numbers give the same events."""
    draw = random.Random(first)
    for number in range(first, first + count):
        vehicle = draw.randrange(VEHICLES)
        yield {
            "event": number,
            "vehicle": f"truck-{vehicle:04}",
            "depot": DEPOTS[vehicle % len(DEPOTS)],
            "time_ms": FIRST_TIME_MS + 10 * number,
            "metres": draw.randrange(2000),
            "speed_kmh": draw.randrange(1300) / 10,
            "latitude": round(draw.uniform(41, 54), 6),
            "longitude": round(draw.uniform(-8, 10), 6),
            "fuel_percent": draw.randrange(101),
            "door_open": draw.random() < 0.02,
        }


def lines(some):
    """For `millrace produce -k '\\t'`."""
    return "".join(f"{event['vehicle']}\t{json.dumps(event, separators=(',', ':'))}\n" for event in some)
