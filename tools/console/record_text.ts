// tools/console/record_text.ts: what is in a record, as somebody wants to read it; always text.
import { StreamedRecord } from "./api";
import { read_avro } from "./avro";
import { exact_json, indented } from "./json_text";

export const FORMS = [
    { value: "text", name: "text or JSON" },
    { value: "hex", name: "hex" },
    { value: "avro", name: "Avro, without a registry" },
];
export interface Form { name: string; schema: string }

const hex = (bytes: Uint8Array): string => [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join(" ");

function bytes_of(text: string, base64: string | undefined): Uint8Array {
    return base64 === undefined ? new TextEncoder().encode(text) : Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
}
export const base64_of = (bytes: Uint8Array): string => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
/// The record as `millrace consume -o json` prints it. A quote inside a string has a backslash and does not match.
export const record_line = (record: StreamedRecord): string => JSON.stringify(record).replace(/"offset":"(\d+)"/, '"offset":$1');
/// What is no text is shown as hexadecimal bytes. Null for none.
export function text_of(text: string | null | undefined, base64: string | undefined): string | null {
    return base64 === undefined ? text ?? null : hex(bytes_of("", base64));
}
export const key_text = (record: StreamedRecord): string | null => record.keyDecoded ?? text_of(record.key, record.keyBase64);
/// In one line, or with indents.
export function value_text(record: StreamedRecord, form: Form, indent = false): string {
    const plain = text_of(record.value, record.valueBase64);
    if (plain === null) return indent ? "null (a tombstone)" : "null";
    const bytes = (): Uint8Array => bytes_of(record.value ?? "", record.valueBase64);
    if (form.name === "hex") return hex(bytes());
    const text = record.valueDecoded ?? plain;
    if (form.name !== "avro") return indent ? indented(text) : text;
    try {
        const json = exact_json(read_avro(bytes(), form.schema));
        return indent ? indented(json) : json;
    } catch (error) {
        return `cannot decode as Avro: ${(error as Error).message}`;
    }
}

/// Of a key or value in a list. A multiple of four, so that Base64 can be cut there.
const ROW_CHARACTERS_MAX = 500;

/// The start of the key and of the value. Only Avro needs the whole value for that.
export function row_texts(record: StreamedRecord, form: Form): [string | null, string] {
    const cut = <T extends string | null | undefined>(text: T): T => (text && text.slice(0, ROW_CHARACTERS_MAX)) as T;
    const start = form.name === "avro" ? record : { ...record, value: cut(record.value), valueBase64: cut(record.valueBase64) };
    return [cut(record.keyDecoded) ?? text_of(cut(record.key), cut(record.keyBase64)), cut(value_text(start, form))];
}
