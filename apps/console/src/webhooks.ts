/** The backlog of each subscription. */
import { h } from "./dom.ts";
import { amount, badge, empty, quoted, row, table, type View } from "./view.ts";

interface Subscription {
  readonly name: string;
  readonly active: boolean;
  readonly pending: number;
  readonly error?: string;
}

export const webhooks: View = async ({ api }) => {
  const { subscriptions } = await api.get<{ subscriptions: Subscription[] }>("events", "/subscriptions");
  if (!subscriptions.length) return [empty("The cluster has no subscriptions.")];
  const rows = subscriptions.map((one) => row(one.name, state(one), amount(one.pending), one.error ? quoted(one.error) : "None"));
  return [
    h("p", { class: "muted" }, "The backlog counts the conversations that have unacknowledged events. It can be 10 seconds old."),
    table("Subscriptions", ["Subscription", "State", "Backlog", "Error"], h("tbody", {}, ...rows)),
  ];
};

function state({ active, error }: Subscription): HTMLElement {
  if (error) return badge("Failing", "bad");
  return active ? badge("Active", "good") : badge("Starting");
}
