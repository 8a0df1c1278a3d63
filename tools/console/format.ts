// tools/console/format.ts: numbers, sizes and times as people read them.
import { GroupLag } from "./api";
import { Long } from "./json_text";

function scaled(count: number, base: number, units: string[]): string {
    let value = count;
    let unit = 0;
    while (Math.abs(value) >= base && unit < units.length - 1) {
        value /= base;
        unit += 1;
    }
    return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}
/// Less than nothing: nobody would tell.
export function bytes(count: number | null | undefined): string {
    return count === null || count === undefined || count < 0 ? "–" : scaled(count, 1024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]);
}
/// In the units in which throttles are given.
export function rate(perSecond: number | null | undefined): string {
    return perSecond === null || perSecond === undefined ? "–" : scaled(perSecond, 1000, ["B/s", "kB/s", "MB/s", "GB/s"]);
}

export function count(value: Long | null | undefined): string {
    if (value === null || value === undefined) return "–";
    return (typeof value === "string" ? BigInt(value) : Math.round(value)).toLocaleString("en-US");
}
/// A lower bound where the lag of some partitions is unknown.
export const lag_of = (group: GroupLag): string => (group.lag !== null && group.unknownPartitions ? "≥ " : "") + count(group.lag);
/// For axes and tight places: 12.3k.
export function short(value: number): string {
    for (const [size, letter] of [[1e9, "G"], [1e6, "M"], [1e3, "k"]] as const) {
        if (value >= size) return (value / size).toFixed(value >= 100 * size ? 0 : 1).replace(/\.0$/, "") + letter;
    }
    return String(Math.round(value));
}
export function plural(value: number, word: string): string {
    return `${count(value)} ${word}${value === 1 ? "" : "s"}`;
}

/// "9 m 30 s"; the two largest units.
export function duration(ms: number | null | undefined): string {
    if (ms === null || ms === undefined) return "–";
    if (ms < 1000) return `${Math.round(ms)} ms`;
    const seconds = Math.round(ms / 1000);
    const parts: [number, string][] = [
        [Math.floor(seconds / 86400), "d"],
        [Math.floor(seconds / 3600) % 24, "h"],
        [Math.floor(seconds / 60) % 60, "min"],
        [seconds % 60, "s"],
    ];
    const first = parts.findIndex(([value]) => value > 0);
    return parts.slice(first, first + 2).filter(([value]) => value > 0).map(([value, unit]) => `${value} ${unit}`).join(" ");
}

/// A config value in its unit, such as "14 d" for retention.ms=1209600000. Empty if that would add nothing.
export function in_units(key: string, value: string | null): string {
    if (value === null || !/^-?\d+$/.test(value)) return "";
    const number = Number(value);
    const is_time = key.endsWith(".ms");
    if (!is_time && !key.endsWith(".bytes")) return "";
    if (value === "9223372036854775807" || (number === -1 && /retention\.(ms|bytes)$/.test(key))) return "unlimited";
    if (number === -2 && /local\.retention\./.test(key)) return is_time ? "as retention.ms" : "as retention.bytes";
    if (number < 1024) return number === 1000 && is_time ? "1 s" : "";
    return is_time ? duration(number) : bytes(number);
}

/// In the browser's time zone, which is named: "09:14 CET".
export function clock(time: number | string, seconds = false): string {
    const options: Intl.DateTimeFormatOptions = { hour: "2-digit", minute: "2-digit", hour12: false, timeZoneName: "short" };
    if (seconds) options.second = "2-digit";
    return new Date(time).toLocaleTimeString("en-GB", options);
}
/// The reader's own time zone; the day only when it is not today.
export function moment(time: number | string): string {
    const date = new Date(time);
    if (Number.isNaN(date.getTime())) return String(time);
    const day = date.toDateString() === new Date().toDateString() ? "" : date.toLocaleDateString("en-CA") + " ";
    return day + clock(time, true);
}
/// An ISO 8601 time from the API with all its digits, and with its zone in words.
export const utc = (time: string): string => time.replace(/Z$/, " UTC");
export const percent = (part: number, whole: number): number => (whole > 0 ? Math.round((100 * part) / whole) : 0);
