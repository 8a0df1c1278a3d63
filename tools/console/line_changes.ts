// tools/console/line_changes.ts: the lines that differ between two texts.

export interface Line { mark: " " | "+" | "-"; text: string }

/// Beyond this, the part between the equal start and the equal end is shown as replaced.
const COMPARED_PAIRS_MAX = 4_000_000;

export function line_changes(before: string, after: string): Line[] {
    const [old_lines, new_lines] = [before.split("\n"), after.split("\n")];
    let head = 0;
    while (head < old_lines.length && old_lines[head] === new_lines[head]) ++head;
    let tail = 0;
    const shorter = Math.min(old_lines.length, new_lines.length);
    while (head + tail < shorter && old_lines[old_lines.length - 1 - tail] === new_lines[new_lines.length - 1 - tail]) ++tail;
    const same = (text: string): Line => ({ mark: " ", text });
    return old_lines.slice(0, head).map(same).concat(
        middle(old_lines.slice(head, old_lines.length - tail), new_lines.slice(head, new_lines.length - tail)),
        old_lines.slice(old_lines.length - tail).map(same));
}

/// By the longest common subsequence.
function middle(a: string[], b: string[]): Line[] {
    const width = b.length + 1;
    const compared = a.length * b.length <= COMPARED_PAIRS_MAX;
    const common = new Uint32Array(compared ? (a.length + 1) * width : 0);
    for (let i = a.length - 1; compared && i >= 0; --i) {
        for (let k = b.length - 1; k >= 0; --k) {
            const at = i * width + k;
            common[at] = a[i] === b[k] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
        }
    }
    const lines: Line[] = [];
    for (let i = 0, k = 0; i < a.length || k < b.length;) {
        if (compared && a[i] === b[k]) {
            lines.push({ mark: " ", text: a[i++] });
            ++k;
        } else if (k === b.length || (i < a.length && (!compared || common[(i + 1) * width + k] >= common[i * width + k + 1]))) {
            lines.push({ mark: "-", text: a[i++] });
        } else {
            lines.push({ mark: "+", text: b[k++] });
        }
    }
    return lines;
}
