# tests/interop/source_columns.py: the column types of PostgreSQL and MariaDB, with random values.
"""A kind says how both sides spell a value. comparable() makes one form of them."""

import dataclasses
import datetime
import decimal
import json
import struct
import uuid
from collections.abc import Callable

EPOCH = datetime.datetime(1970, 1, 1)
INFINITE = {"infinity": "9999-12-31T23:59:59.999999", "-infinity": "0001-01-01T00:00:00"}


@dataclasses.dataclass(frozen=True)
class ColumnType:
    sql: str
    kind: str
    declared: str  # in table.schema
    literal: Callable  # of a random.Random
    select: str = "{}"
    large: Callable | None = None  # a value that PostgreSQL stores out of line
    wider: str | None = None  # the name of a type that holds its values
    has_mark: bool = True  # Debezium says when it leaves a large value out


def whole(bits, signed=True):
    low, high = (-(1 << bits - 1), (1 << bits - 1) - 1) if signed else (0, (1 << bits) - 1)
    return lambda draw: str(draw.choice((low, high, 0, draw.randint(low, high), draw.randint(low, high))))


def fixed(precision, scale):
    return lambda draw: str(decimal.Decimal(f"{draw.randrange(1 - 10**precision, 10**precision)}e-{scale}"))


def text(draw):
    return f"'größe \"{draw.randrange(1000)}\" 🚚'" if draw.random() < 0.9 else "''"


def instant(draw, digits=6, low=-2 * 10**15, high=4 * 10**15):
    step = 10 ** (6 - digits)
    return EPOCH + datetime.timedelta(microseconds=draw.randrange(low, high) // step * step)


def quoted(make):
    return lambda draw: f"'{make(draw)}'"


def or_infinite(make):
    return lambda draw: f"'{draw.choice(sorted(INFINITE))}'" if draw.random() < 0.1 else make(draw)


def hexadecimal(draw, size=None):
    return draw.randbytes(draw.randrange(9) if size is None else size).hex()


def random_uuid(draw):
    return f"'{uuid.UUID(bytes=draw.randbytes(16), version=4)}'"


def document(draw, size=2):
    return f"'{json.dumps({'n': draw.randrange(9), 'text': hexadecimal(draw, size)})}'"


def array(name, element, size):
    def literal(draw, count):
        return f"array[{','.join(element.literal(draw) for _ in range(count))}]::{element.sql}[]"

    return ColumnType(
        f"{element.sql}[]",
        f"[{element.kind}",
        f"array<{element.declared}>",
        lambda draw: literal(draw, draw.randrange(4)),
        large=lambda draw: literal(draw, size),
        wider=element.wider and f"{element.wider}s",
        has_mark=name not in ("float8", "money4", "bool", "day"),
    )


def real(draw):
    """MariaDB's text of a float, which a snapshot reads, has six digits."""
    return repr(draw.randrange(-(10**4), 10**4) / 4)


def double(draw):
    return repr(draw.uniform(-1, 1) * 10 ** draw.randrange(-9, 12))


def day(draw):
    return f"'{instant(draw).date()}'"


def clock(digits):
    return lambda draw: f"'{instant(draw, digits).time()}'"


def stamp(digits):
    return lambda draw: f"'{instant(draw, digits)}'"


POSTGRESQL = {
    "int2": ColumnType("smallint", "number", "smallint", whole(16), wider="int4"),
    "int4": ColumnType("integer", "number", "int", whole(32), wider="int8"),
    "int8": ColumnType("bigint", "number", "bigint", whole(64), wider="number"),
    "money2": ColumnType("numeric(6,2)", "number", "decimal(6,2)", fixed(6, 2), wider="money4"),
    "money4": ColumnType("numeric(12,4)", "number", "decimal(12,4)", fixed(12, 4), wider="number"),
    "number": ColumnType("numeric", "number", "string", fixed(45, 11)),
    "float4": ColumnType("real", "single", "float", real, wider="float8"),
    "float8": ColumnType("float8", "double", "double", double),
    "bool": ColumnType("boolean", "same", "boolean", lambda draw: draw.choice(("true", "false"))),
    "name": ColumnType("varchar(40)", "same", "string", text, wider="text"),
    "text": ColumnType("text", "same", "string", text, large=lambda draw: f"'{hexadecimal(draw, 4000)}'"),
    "char": ColumnType("char(3)", "same", "string", quoted(lambda draw: draw.randrange(100, 1000))),
    "bytes": ColumnType(
        "bytea",
        "bytes",
        "binary",
        lambda draw: f"'\\x{hexadecimal(draw)}'",
        "encode({}, 'hex')",
        lambda draw: f"'\\x{hexadecimal(draw, 4000)}'",
    ),
    "uuid": ColumnType("uuid", "same", "string", random_uuid),
    "json": ColumnType("jsonb", "json", "string", document, "{}::text", lambda draw: document(draw, 4000)),
    "pairs": ColumnType(
        "hstore",
        "json",
        "string",
        lambda draw: f"'a=>x{hexadecimal(draw)}'",
        "hstore_to_json({})::text",
        lambda draw: f"'a=>x{hexadecimal(draw, 4000)}'",
    ),
    "mood": ColumnType("mood", "same", "string", lambda draw: draw.choice(("'sad'", "'fine'"))),
    "inet": ColumnType("inet", "same", "string", quoted(lambda draw: f"10.0.{draw.randrange(256)}.1")),
    "range": ColumnType("int4range", "same", "string", quoted(lambda draw: f"[1,{draw.randrange(2, 99)})")),
    "day": ColumnType("date", "time", "date", or_infinite(day), wider="micros"),
    "millis": ColumnType("timestamp(3)", "time", "timestamp(3)", stamp(3), wider="micros"),
    "micros": ColumnType("timestamp", "time", "timestamp(6)", or_infinite(stamp(6))),
    "zoned": ColumnType("timestamptz", "time", "timestamp", or_infinite(quoted(lambda draw: f"{instant(draw)}+05:30"))),
    "clock3": ColumnType("time(3)", "number", "bigint", clock(3), "extract(epoch from {}) * 1000", wider="clock6"),
    "clock6": ColumnType("time", "number", "bigint", clock(6), "extract(epoch from {}) * 1000000"),
    # Debezium converts an interval through a double, which can lose a microsecond of a fraction.
    "span": ColumnType("interval", "number", "bigint", clock(0), "extract(epoch from {}) * 1000000"),
}
POSTGRESQL |= {
    f"{name}s": array(name, POSTGRESQL[name], size)
    for name, size in (("int4", 2000), ("int8", 1000), ("text", 400), ("uuid", 400), ("float8", 600), ("money4", 600))
}
POSTGRESQL["int8s"] = dataclasses.replace(POSTGRESQL["int8s"], wider=None)
POSTGRESQL["money4s"] = dataclasses.replace(POSTGRESQL["money4s"], wider=None)

AS_TEXT = "cast({} as char)"
MARIADB = {
    "int1": ColumnType("tinyint", "number", "smallint", whole(8), wider="int2"),
    "int2": ColumnType("smallint", "number", "smallint", whole(16), wider="int4"),
    "int3": ColumnType("mediumint", "number", "int", whole(24), wider="int4"),
    "int4": ColumnType("int", "number", "int", whole(32), wider="int8"),
    "uint4": ColumnType("int unsigned", "number", "bigint", whole(32, False), wider="int8"),
    "int8": ColumnType("bigint", "number", "bigint", whole(64)),
    "uint8": ColumnType("bigint unsigned", "number", "decimal(20,0)", whole(64, False), AS_TEXT),
    "money2": ColumnType("decimal(6,2)", "number", "decimal(6,2)", fixed(6, 2), AS_TEXT, wider="money4"),
    "money4": ColumnType("decimal(12,4)", "number", "decimal(12,4)", fixed(12, 4), AS_TEXT, wider="number"),
    "number": ColumnType("decimal(45,11)", "number", "string", fixed(45, 11), AS_TEXT),
    "float4": ColumnType("float", "single", "float", real, "cast({} as double)", wider="float8"),
    "float8": ColumnType("double", "double", "double", double),
    "name": ColumnType("varchar(40)", "same", "string", text, wider="text"),
    "text": ColumnType("text", "same", "string", text, large=lambda draw: f"'{hexadecimal(draw, 4000)}'"),
    "char": POSTGRESQL["char"],
    "bytes": ColumnType(
        "blob",
        "bytes",
        "binary",
        lambda draw: f"x'{hexadecimal(draw)}'",
        "hex({})",
        lambda draw: f"x'{hexadecimal(draw, 4000)}'",
    ),
    "json": ColumnType("json", "json", "string", document, "concat({})", lambda draw: document(draw, 4000)),
    "mood": ColumnType("enum('sad','fine')", "same", "string", POSTGRESQL["mood"].literal),
    "flags": ColumnType("set('a','b')", "same", "string", lambda draw: draw.choice(("''", "'a'", "'a,b'"))),
    "year": ColumnType("year", "number", "int", lambda draw: str(draw.randint(1901, 2155))),
    "day": ColumnType("date", "time", "date", day, wider="micros"),
    "millis": ColumnType("datetime(3)", "time", "timestamp(3)", stamp(3), wider="micros"),
    "micros": ColumnType("datetime(6)", "time", "timestamp(6)", stamp(6)),
    "zoned": ColumnType("timestamp(6)", "time", "timestamp", quoted(lambda draw: instant(draw, 6, 10**9, 2 * 10**15))),
    "clock6": ColumnType("time(6)", "number", "bigint", clock(6), "time_to_sec({}) * 1000000"),
}


def comparable(kind, value, is_of_table):
    if value is None or kind == "same":
        return value
    if kind.startswith("["):
        return tuple(comparable(kind[1:], element, is_of_table) for element in value)
    if kind == "number":
        return decimal.Decimal(str(value))
    if kind in ("single", "double"):
        return struct.pack("f", float(value)) if kind == "single" else float(value)
    if kind == "bytes":
        return value.encode("latin-1") if is_of_table else bytes.fromhex(value)
    if kind == "json":
        return json.dumps(json.loads(value) if isinstance(value, str) else value, sort_keys=True)
    value = INFINITE.get(value, value).removesuffix("Z").removesuffix("+00:00")
    time = datetime.datetime.fromisoformat(value.replace("1-01-01T", "0001-01-01T") if value[1] == "-" else value)
    return datetime.datetime.max if time.year == datetime.MAXYEAR else time
