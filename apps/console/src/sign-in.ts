/** Asks for an API key, and checks it with the server. */
import { Api, Failure } from "./api.ts";
import { h } from "./dom.ts";
import { failure } from "./view.ts";

export function signInForm(onKey: (key: string) => void, notice?: string): HTMLElement {
  const input = h("input", { type: "password", required: true, autocomplete: "off" });
  const problem = h("div", {}, notice && failure(notice));
  const onsubmit = async (event: SubmitEvent) => {
    event.preventDefault();
    const key = input.value.trim();
    problem.replaceChildren();
    try {
      await check(key);
      input.value = "";
      onKey(key);
    } catch (error) {
      problem.replaceChildren(failure(error));
    }
  };
  return h(
    "form",
    { class: "card stack sign-in", onsubmit },
    h("h1", {}, "Sign in"),
    h("label", {}, "API key", input),
    problem,
    h("button", { class: "primary" }, "Sign in"),
    h("p", { class: "muted" }, "The key stays in this tab's memory, so a reload signs you out. The console uses the scopes read, write, moderate and events."),
  );
}

/** A key with other scopes is valid, and a cell that is down must not lock out the administrator. */
async function check(key: string): Promise<void> {
  if (!/^[!-~]+$/.test(key)) throw new Error("This is not an API key. A key has only ASCII characters, and no spaces.");
  try {
    await new Api(key, () => {}).get("moderate", "/bans", { limit: 1 });
  } catch (error) {
    if (!(error instanceof Failure) || error.status === 0 || error.status === 401) throw error;
  }
}
