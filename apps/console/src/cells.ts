/** Each cell's load and fullness, as bars that can be compared down a column. */
import { h } from "./dom.ts";
import { amount, badge, row, size, table, type View } from "./view.ts";

/** From this fraction on, a volume's bar is red. */
const FULLNESS_HIGH = 0.8;

interface Load {
  readonly share: number;
  readonly sessions: number;
  readonly rate: number;
  readonly used_bytes?: number;
  readonly total_bytes?: number;
}

interface Cell {
  readonly cell: string;
  readonly load?: Load;
}

export const cells: View = async ({ api }) => {
  const all = (await api.get<{ cells: Cell[] }>("read", "/cells")).cells;
  const highest = (measure: "sessions" | "rate") => Math.max(1, ...all.map(({ load }) => load?.[measure] ?? 0));
  const [sessionsMax, rateMax] = [highest("sessions"), highest("rate")];
  const rows = all.map(({ cell, load }) => {
    if (!load) return h("tr", {}, h("th", { scope: "row" }, cell), h("td", { colspan: 4 }, badge("The leader did not answer", "bad")));
    const { share, sessions, rate } = load;
    return row(cell, bar(share, percent(share)), bar(sessions / sessionsMax, amount(sessions)), bar(rate / rateMax, amount(rate)), fullness(load));
  });
  return [
    h("p", { class: "muted" }, "A cell is a shard. The bars of sessions and mailbox entries are relative to the busiest cell."),
    table("Cells", ["Cell", "Share of the key space", "Sessions", "Mailbox entries per second", "Volume used"], h("tbody", {}, ...rows)),
  ];
};

function fullness({ used_bytes: used, total_bytes: total }: Load): HTMLElement | string {
  if (used === undefined || !total) return "Unknown";
  return bar(used / total, `${percent(used / total)} of ${size(total)}`, used / total >= FULLNESS_HIGH);
}

function bar(fraction: number, label: string, isHigh = false): HTMLElement {
  const fill = h("div");
  // The server's policy forbids the attribute `style`, but not this property.
  fill.style.inlineSize = `${100 * Math.min(1, fraction)}%`;
  return h("div", { class: isHigh ? "bar high" : "bar" }, h("div", { class: "track" }, fill), label);
}

function percent(fraction: number): string {
  return `${amount(100 * fraction)}%`;
}
