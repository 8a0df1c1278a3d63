// tools/console/json_text.ts: JSON within limits, and without rounding: JSON.parse makes a double of every number.

export interface JsonLimits { characters: number; depth: number }
/// Of an answer or an event of the API. An event holds a record, and JSON writes a control character as six characters.
export const ANSWER_LIMITS: JsonLimits = { characters: 256 * 2 ** 20, depth: 64 };
/// Of a record that is indented, and of an Avro schema. Indentation multiplies the size by the depth.
export const RECORD_LIMITS: JsonLimits = { characters: 2 * 2 ** 20, depth: 64 };

/// An integer of 64 bits: its digits where a double cannot hold it.
export type Long = number | string;
/// The members of the API's answers whose type is Long. A quote inside a string has a backslash and does not match.
const LONG_MEMBER = /("(?:offset|before|committed|end|lag|startOffset|endOffset|logEndOffset|highWatermark)":\s*)(-?\d{16,})(?=\s*[,}])/g;

const INDENT = "  ";

/// The index behind the string that starts at `start`.
function end_of_string(text: string, start: number): number {
    let at = start + 1;
    while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
    return at + 1;
}

/// Throws for text beyond the limits, and for text that is not JSON.
export function parse_within(text: string, limits: JsonLimits): any {
    if (text.length > limits.characters) throw new Error(`the JSON is longer than ${limits.characters} characters`);
    let depth = 0;
    for (let at = 0; at < text.length; at = text[at] === '"' ? end_of_string(text, at) : at + 1) {
        if (text[at] === "]" || text[at] === "}") depth -= 1;
        if (text[at] === "[" || text[at] === "{") depth += 1;
        if (depth > limits.depth) throw new Error(`the JSON is nested deeper than ${limits.depth} levels`);
    }
    return JSON.parse(text);
}

/// An answer or an event of the API, with exact offsets.
export function parse_answer(text: string): any {
    const exact = text.replace(LONG_MEMBER, (whole, name, digits) => (Number.isSafeInteger(Number(digits)) ? whole : `${name}"${digits}"`));
    return parse_within(exact, ANSWER_LIMITS);
}

/// One member a line. Numbers, the order of members and repeated names stay as they are written.
/// Text that is not JSON, or is beyond RECORD_LIMITS, is returned unchanged.
export function indented(text: string): string {
    try {
        parse_within(text, RECORD_LIMITS);
    } catch {
        return text;
    }
    const parts: string[] = [];
    let depth = 0;
    let last = "";
    for (let at = 0; at < text.length;) {
        const first = text[at];
        const token = text.slice(at, first === '"' ? end_of_string(text, at) : at + 1);
        at += token.length;
        if (" \t\r\n".includes(first)) continue;
        const opened = last === "[" || last === "{";
        const closes = first === "]" || first === "}";
        if (opened) depth += 1;
        if (closes) depth -= 1;
        if (opened !== closes || last === ",") parts.push("\n" + INDENT.repeat(depth));
        parts.push(first === ":" ? ": " : token.includes("\\") ? JSON.stringify(JSON.parse(token)) : token);
        last = first;
    }
    return parts.join("");
}

/// JSON.stringify that also writes a bigint, and does not turn NaN and the infinities into null.
export function exact_json(value: unknown): string {
    if (typeof value === "bigint") return String(value);
    if (typeof value === "number" && !Number.isFinite(value)) return `"${value}"`;
    if (Array.isArray(value)) return `[${value.map(exact_json).join(",")}]`;
    if (typeof value !== "object" || value === null) return JSON.stringify(value);
    return `{${Object.entries(value as object).map(([name, member]) => `${JSON.stringify(name)}:${exact_json(member)}`).join(",")}}`;
}
