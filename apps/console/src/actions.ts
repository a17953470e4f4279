/** What a moderator can change. Each action asks for confirmation, and reports its result beside its button. */
import { type Api, type Message, path } from "./api.ts";
import { h } from "./dom.ts";
import { button, type Child, failure, quoted } from "./view.ts";

const HOUR_MS = 3_600_000;
const DURATIONS = { "1 hour": HOUR_MS, "1 day": 24 * HOUR_MS, "7 days": 7 * 24 * HOUR_MS, "30 days": 30 * 24 * HOUR_MS, "Until lifted": 0 };
const NOTE_LEN_MAX = 1000;

export interface Action {
  readonly label: string;
  readonly kind?: "primary" | "danger";
  readonly question: readonly Child[];
  readonly field?: () => HTMLElement;
  readonly run: (form: FormData) => Promise<void>;
  readonly result: string;
  /** It cannot be repeated, so its button goes away. */
  readonly isFinal?: boolean;
}

export function deleteMessage(api: Api, { conv, cseq, from }: Pick<Message, "conv" | "cseq" | "from">): Action {
  return {
    label: "Delete message",
    kind: "danger",
    question: ["Delete this message from ", quoted(from), " for all members? This cannot be undone. Reports keep their copy."],
    run: () => api.change("write", "DELETE", path`/conversations/${conv}/messages/${cseq}`),
    result: "Deleted",
    isFinal: true,
  };
}

export function silence(api: Api, conv: string, user: string): Action {
  return {
    label: "Silence",
    question: ["Stop ", quoted(user), " from sending, editing and reacting in this conversation?"],
    field: durationField,
    run: (form) => api.change("moderate", "PUT", path`/conversations/${conv}/silenced/${user}`, until(form)),
    result: "Silenced",
  };
}

export function liftSilence(api: Api, conv: string, user: string): Action {
  return {
    label: "Lift silence",
    question: ["Lift the silence of ", quoted(user), " in this conversation? Restrictions that your backend has set stay."],
    run: () => api.change("moderate", "DELETE", path`/conversations/${conv}/silenced/${user}`),
    result: "Silence lifted",
  };
}

export function ban(api: Api, user: string): Action {
  return {
    label: "Ban",
    kind: "danger",
    question: ["Disconnect ", quoted(user), " and refuse new connections? This replaces an earlier ban."],
    field: durationField,
    run: (form) => api.change("moderate", "PUT", path`/users/${user}/ban`, until(form)),
    result: "Banned",
  };
}

export function liftBan(api: Api, user: string): Action {
  return {
    label: "Lift ban",
    question: ["Let ", quoted(user), " connect again?"],
    run: () => api.change("moderate", "DELETE", path`/users/${user}/ban`),
    result: "Ban lifted",
  };
}

export function resolve(api: Api, report: string): Action {
  return {
    label: "Resolve",
    kind: "primary",
    question: ["Close this report? Its evidence is removed after at most 30 days."],
    field: () => h("label", {}, "Note (optional)", h("textarea", { name: "note", rows: 3, maxlength: NOTE_LEN_MAX })),
    run: (form) => api.change("moderate", "POST", path`/reports/${report}/resolution`, { note: String(form.get("note")).trim() || undefined }),
    result: "Resolved",
    isFinal: true,
  };
}

export function actionBar(...actions: readonly (Action | false)[]): HTMLElement {
  const status = h("span", { class: "result", role: "status", tabindex: -1 });
  const buttons = actions.filter((action) => action !== false).map((action) => {
    const done = () => {
      status.textContent = action.result;
      if (!action.isFinal) return;
      control.remove();
      status.focus();
    };
    const control = button(action.label, () => confirm(action, done), action.kind);
    return control;
  });
  return h("div", { class: "actions" }, ...buttons, status);
}

/** A failure stays in the dialog, so that the moderator can try again. */
function confirm(action: Action, done: () => void): void {
  const problem = h("div");
  const submit = h("button", { class: action.kind ?? "primary" }, action.label);
  const cancel = button("Cancel", () => dialog.close());
  const onsubmit = async (event: SubmitEvent) => {
    event.preventDefault();
    submit.disabled = cancel.disabled = true;
    problem.replaceChildren();
    try {
      await action.run(new FormData(form));
      dialog.close();
      done();
    } catch (error) {
      problem.append(failure(error));
      submit.disabled = cancel.disabled = false;
      cancel.focus();
    }
  };
  // Escape cannot take back a request that is on its way.
  const oncancel = (event: Event) => submit.disabled && event.preventDefault();
  const content = [h("h2", {}, action.label), h("p", { id: "question" }, ...action.question), action.field?.(), problem];
  const form = h("form", { class: "stack", onsubmit }, ...content, h("div", { class: "actions" }, cancel, submit));
  const dialog = h("dialog", { "aria-label": action.label, "aria-describedby": "question", oncancel, onclose: () => dialog.remove() }, form);
  // There it ends with its view.
  document.querySelector("main")?.append(dialog);
  dialog.showModal();
}

function durationField(): HTMLElement {
  const options = Object.entries(DURATIONS).map(([label, value]) => h("option", { value }, label));
  return h("label", {}, "Duration", h("select", { name: "duration" }, ...options));
}

function until(form: FormData): { until?: number } {
  const duration = Number(form.get("duration"));
  return duration ? { until: Date.now() + duration } : {};
}
