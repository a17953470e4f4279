/** A message as text. Nothing in it becomes markup or a link. */
import { bodyText } from "../../../sdk/typescript/client/bodies.ts";
import type { Message } from "./api.ts";
import { h } from "./dom.ts";
import { badge, type Child, json, time, userLink } from "./view.ts";

export function messageView({ from, ts, cseq, body, rev, system, lost }: Message, ...children: Child[]): HTMLElement {
  const text = body === undefined ? undefined : bodyText(body);
  const marks = [lost ? badge("Lost") : system && badge("System"), body !== undefined && !!rev && badge("Edited")];
  const absence = lost ? "The message was lost on the server. Its time is approximate." : "The message was deleted or has expired.";
  return h(
    "div",
    { class: "message stack" },
    h("p", { class: "byline" }, !lost && userLink(from), time(ts), h("span", {}, `Message ${cseq}`), ...marks),
    body === undefined && h("p", { class: "muted" }, absence),
    !!text && h("p", { class: "text", dir: "auto" }, text),
    // An application can show any field of a body to its users.
    body !== undefined && typeof body !== "string" && h("details", { open: !text }, h("summary", {}, "Whole body"), json(body)),
    ...children,
  );
}
