/** The first screen: pick a name, or hear why that is not enough here. */
import { h } from "./dom.ts";
import { takesNames } from "./identity.ts";

/** As long as the server allows. */
const NAME_LEN_MAX = 128;
const SUGGESTIONS = ["alice", "bob", "carol"];

export async function showSignIn(): Promise<void> {
  document.title = "Chatcells";
  let content: Node[];
  try {
    content = (await takesNames()) ? [picker()] : tokenMissing();
  } catch {
    content = [h("p", {}, "The server is not responding."), h("button", { type: "button", onclick: () => location.reload() }, "Try again")];
  }
  const logo = h("img", { src: "icon.svg", alt: "", width: 56, height: 56 });
  document.body.replaceChildren(h("main", { class: "sign-in" }, logo, h("h1", {}, "Chatcells"), ...content));
  document.querySelector("input")?.focus();
}

function picker(): HTMLFormElement {
  const name = h("input", {
    type: "text",
    dir: "auto",
    required: true,
    maxlength: NAME_LEN_MAX,
    autocomplete: "username",
    autocapitalize: "none",
    spellcheck: "false",
  });
  const form = h(
    "form",
    {},
    h("label", {}, "Your name", name),
    h("button", { type: "submit", class: "primary" }, "Start chatting"),
    h("p", { class: "hint" }, "This development cluster accepts any name without a password. Or choose one of these:"),
    h("p", { class: "names" }, ...SUGGESTIONS.map((user) => h("a", { class: "button", href: signedIn(user) }, user))),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const user = name.value.trim();
    if (user !== "") location.assign(signedIn(user));
  });
  return form;
}

/** The name stays in the address, so that each window can have its own. */
function signedIn(user: string): string {
  return `?user=${encodeURIComponent(user)}${location.hash}`;
}

function tokenMissing(): Node[] {
  return [
    h("p", {}, "This server requires a token. Sign in to your application and open the chat from there."),
    h(
      "details",
      {},
      h("summary", {}, "For developers"),
      h("p", {}, "Add a JSON Web Token to the address: ", h("code", {}, `${location.origin}${location.pathname}#token=…`)),
      h("p", {}, "It needs ", h("code", {}, "sub"), " (the user) and ", h("code", {}, "exp"), ", signed with the cluster's secret. The page sends it only to the chat server."),
    ),
  ];
}
