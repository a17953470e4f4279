/** Dialogs in front of the page. Escape and the close button end them; the browser keeps the focus inside. */
import { h, iconButton } from "./dom.ts";

/** Opens at once and is gone from the page when closed. */
export function openDialog(title: string, ...content: (Node | string)[]): HTMLDialogElement {
  const dialog = h(
    "dialog",
    { class: "dialog", "aria-label": title, onclose: () => dialog.remove() },
    h("header", {}, h("h2", {}, title), iconButton("close", "Close", () => dialog.close())),
    ...content,
  );
  // Clicks on the backdrop count as clicks on the dialog itself.
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

export function retitle(dialog: HTMLDialogElement, title: string): void {
  dialog.setAttribute("aria-label", title);
  dialog.querySelector("h2")?.replaceChildren(title);
}

/** Asks before something that cannot be undone. */
export function confirmed(question: string, explanation: string, yes: string): Promise<boolean> {
  return new Promise((resolve) => {
    const agree = (): void => {
      resolve(true);
      dialog.close();
    };
    const dialog = openDialog(
      question,
      h("p", {}, explanation),
      h(
        "div",
        { class: "buttons" },
        h("button", { type: "button", onclick: () => dialog.close() }, "Cancel"),
        h("button", { type: "button", class: "danger", onclick: agree }, yes),
      ),
    );
    // After `agree` this changes nothing any more.
    dialog.addEventListener("close", () => resolve(false));
  });
}
