// Generated from apps/console/src by `npm run build`.

// src/api.ts
var ANSWER_TIME_MAX_MS = 2e4;
var Failure = class extends Error {
  status;
  constructor(status, message) {
    super(message);
    this.status = status;
  }
};
function path(parts, ...values) {
  const dots = values.find((value) => value === "." || value === "..");
  if (dots) throw new Error(`A browser cannot address the ID \u201C${dots}\u201D. Use the server API for it.`);
  return String.raw(parts, ...values.map(encodeURIComponent));
}
var Api = class {
  #key;
  #onInvalidKey;
  constructor(key, onInvalidKey) {
    this.#key = key;
    this.#onInvalidKey = onInvalidKey;
  }
  async get(scope, route, query = {}) {
    const given = Object.entries(query).filter(([, value]) => value !== void 0);
    const search = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
    const response = await this.#request(scope, search ? `${route}?${search}` : route, { signal: AbortSignal.timeout(ANSWER_TIME_MAX_MS) });
    return await response.json();
  }
  async change(scope, method, route, body) {
    await this.#request(scope, route, { method, body: body ? JSON.stringify(body) : null, signal: AbortSignal.timeout(ANSWER_TIME_MAX_MS) });
  }
  async bytes(scope, route, signal) {
    return (await this.#request(scope, route, { signal })).blob();
  }
  async #request(scope, route, init) {
    const headers = { authorization: `Bearer ${this.#key}` };
    const response = await fetch(`/v1${route}`, { ...init, headers, cache: "no-store" }).catch(() => {
      throw new Failure(0, "The server did not answer. Check the connection, and try again.");
    });
    if (response.ok) return response;
    if (response.status === 401) this.#onInvalidKey();
    throw new Failure(response.status, await explain(response, scope));
  }
};
async function explain(response, scope) {
  const problem = await response.json().catch(() => null);
  if (response.status === 401) return "The server does not accept this key. It is mistyped or revoked, or too new to have reached this replica.";
  if (problem?.name === "scope") return `This key lacks the scope \u201C${scope}\u201D. Sign in with a key that has it.`;
  const cause = `${response.status === 404 ? "Not found" : `The server answered ${response.status}`}: ${problem?.detail ?? response.statusText}.`;
  return problem?.temp ? `${cause} Try again.` : cause;
}

// src/dom.ts
function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else if (value !== void 0 && value !== false) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...children.filter((child) => child !== void 0 && child !== false));
  return element;
}

// src/view.ts
function address(view, query) {
  return `#${view}?${new URLSearchParams(query)}`;
}
function quoted(text) {
  return h("bdi", {}, text);
}
function userLink(id) {
  return h("a", { href: address("user", { id }) }, quoted(id));
}
function conversationLink(id, label = id) {
  return h("a", { href: address("conversation", { id }) }, quoted(label));
}
function button(label, onclick, kind) {
  return h("button", { type: "button", class: kind, onclick }, label);
}
function badge(text, kind = "plain") {
  return h("span", { class: `badge ${kind}` }, text);
}
function empty(text) {
  return h("p", { class: "empty" }, text);
}
function failure(error) {
  return h("p", { class: "failure", role: "alert" }, error instanceof Error ? error.message : String(error));
}
function section(title2, ...children) {
  return h("section", {}, h("h2", {}, title2), ...children);
}
function facts(all) {
  return h("dl", {}, ...Object.entries(all).flatMap(([name, value]) => value ? [h("dt", {}, name), h("dd", {}, value)] : []));
}
function json(value) {
  return value === void 0 ? void 0 : h("pre", {}, JSON.stringify(value, null, 2));
}
function table(label, columns, body) {
  const head = h("thead", {}, h("tr", {}, ...columns.map((column) => h("th", { scope: "col" }, column))));
  return h("div", { class: "table", role: "group", "aria-label": label, tabindex: 0 }, h("table", {}, head, body));
}
function row(header, ...cells2) {
  return h("tr", {}, h("th", { scope: "row" }, header), ...cells2.map((cell) => h("td", {}, cell)));
}
function time(ms) {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return h("span", {}, "the far future");
  return h("time", { datetime: date.toISOString() }, date.toLocaleString(void 0, { dateStyle: "medium", timeStyle: "short" }));
}
function amount(value) {
  return value.toLocaleString(void 0, { maximumFractionDigits: value < 10 ? 1 : 0 });
}
function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${amount(bytes / 1024 ** power)} ${units[power]}`;
}

// src/cells.ts
var FULLNESS_HIGH = 0.8;
var cells = async ({ api: api2 }) => {
  const all = (await api2.get("read", "/cells")).cells;
  const highest = (measure) => Math.max(1, ...all.map(({ load }) => load?.[measure] ?? 0));
  const [sessionsMax, rateMax] = [highest("sessions"), highest("rate")];
  const rows = all.map(({ cell, load }) => {
    if (!load) return h("tr", {}, h("th", { scope: "row" }, cell), h("td", { colspan: 4 }, badge("The leader did not answer", "bad")));
    const { share, sessions, rate } = load;
    return row(cell, bar(share, percent(share)), bar(sessions / sessionsMax, amount(sessions)), bar(rate / rateMax, amount(rate)), fullness(load));
  });
  return [
    h("p", { class: "muted" }, "A cell is a shard. The bars of sessions and mailbox entries are relative to the busiest cell."),
    table("Cells", ["Cell", "Share of the key space", "Sessions", "Mailbox entries per second", "Volume used"], h("tbody", {}, ...rows))
  ];
};
function fullness({ used_bytes: used, total_bytes: total }) {
  if (used === void 0 || !total) return "Unknown";
  return bar(used / total, `${percent(used / total)} of ${size(total)}`, used / total >= FULLNESS_HIGH);
}
function bar(fraction, label, isHigh = false) {
  const fill = h("div");
  fill.style.inlineSize = `${100 * Math.min(1, fraction)}%`;
  return h("div", { class: isHigh ? "bar high" : "bar" }, h("div", { class: "track" }, fill), label);
}
function percent(fraction) {
  return `${amount(100 * fraction)}%`;
}

// src/actions.ts
var HOUR_MS = 36e5;
var DURATIONS = { "1 hour": HOUR_MS, "1 day": 24 * HOUR_MS, "7 days": 7 * 24 * HOUR_MS, "30 days": 30 * 24 * HOUR_MS, "Until lifted": 0 };
var NOTE_LEN_MAX = 1e3;
function deleteMessage(api2, { conv, cseq, from }) {
  return {
    label: "Delete message",
    kind: "danger",
    question: ["Delete this message from ", quoted(from), " for all members? This cannot be undone. Reports keep their copy."],
    run: () => api2.change("write", "DELETE", path`/conversations/${conv}/messages/${cseq}`),
    result: "Deleted",
    isFinal: true
  };
}
function silence(api2, conv, user2) {
  return {
    label: "Silence",
    question: ["Stop ", quoted(user2), " from sending, editing and reacting in this conversation?"],
    field: durationField,
    run: (form) => api2.change("moderate", "PUT", path`/conversations/${conv}/silenced/${user2}`, until(form)),
    result: "Silenced"
  };
}
function liftSilence(api2, conv, user2) {
  return {
    label: "Lift silence",
    question: ["Lift the silence of ", quoted(user2), " in this conversation? Restrictions that your backend has set stay."],
    run: () => api2.change("moderate", "DELETE", path`/conversations/${conv}/silenced/${user2}`),
    result: "Silence lifted"
  };
}
function ban(api2, user2) {
  return {
    label: "Ban",
    kind: "danger",
    question: ["Disconnect ", quoted(user2), " and refuse new connections? This replaces an earlier ban."],
    field: durationField,
    run: (form) => api2.change("moderate", "PUT", path`/users/${user2}/ban`, until(form)),
    result: "Banned"
  };
}
function liftBan(api2, user2) {
  return {
    label: "Lift ban",
    question: ["Let ", quoted(user2), " connect again?"],
    run: () => api2.change("moderate", "DELETE", path`/users/${user2}/ban`),
    result: "Ban lifted"
  };
}
function resolve(api2, report) {
  return {
    label: "Resolve",
    kind: "primary",
    question: ["Close this report? Its evidence is removed after at most 30 days."],
    field: () => h("label", {}, "Note (optional)", h("textarea", { name: "note", rows: 3, maxlength: NOTE_LEN_MAX })),
    run: (form) => api2.change("moderate", "POST", path`/reports/${report}/resolution`, { note: String(form.get("note")).trim() || void 0 }),
    result: "Resolved",
    isFinal: true
  };
}
function actionBar(...actions) {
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
function confirm(action, done) {
  const problem = h("div");
  const submit = h("button", { class: action.kind ?? "primary" }, action.label);
  const cancel = button("Cancel", () => dialog.close());
  const onsubmit = async (event) => {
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
  const oncancel = (event) => submit.disabled && event.preventDefault();
  const content = [h("h2", {}, action.label), h("p", { id: "question" }, ...action.question), action.field?.(), problem];
  const form = h("form", { class: "stack", onsubmit }, ...content, h("div", { class: "actions" }, cancel, submit));
  const dialog = h("dialog", { "aria-label": action.label, "aria-describedby": "question", oncancel, onclose: () => dialog.remove() }, form);
  document.querySelector("main")?.append(dialog);
  dialog.showModal();
}
function durationField() {
  const options = Object.entries(DURATIONS).map(([label, value]) => h("option", { value }, label));
  return h("label", {}, "Duration", h("select", { name: "duration" }, ...options));
}
function until(form) {
  const duration = Number(form.get("duration"));
  return duration ? { until: Date.now() + duration } : {};
}

// ../../sdk/typescript/client/bodies.ts
function bodyText(body) {
  const text = isString(body) ? body : field(body, "text");
  return isString(text) ? text : void 0;
}
function field(value, name) {
  return value?.[name];
}
function isString(value) {
  return typeof value === "string";
}

// src/message.ts
function messageView({ from, ts, cseq, body, rev, system, lost }, ...children) {
  const text = body === void 0 ? void 0 : bodyText(body);
  const marks = [lost ? badge("Lost") : system && badge("System"), body !== void 0 && !!rev && badge("Edited")];
  const absence = lost ? "The message was lost on the server. Its time is approximate." : "The message was deleted or has expired.";
  return h(
    "div",
    { class: "message stack" },
    h("p", { class: "byline" }, !lost && userLink(from), time(ts), h("span", {}, `Message ${cseq}`), ...marks),
    body === void 0 && h("p", { class: "muted" }, absence),
    !!text && h("p", { class: "text", dir: "auto" }, text),
    // An application can show any field of a body to its users.
    body !== void 0 && typeof body !== "string" && h("details", { open: !text }, h("summary", {}, "Whole body"), json(body)),
    ...children
  );
}

// src/paged.ts
var PAGE_LEN = 50;
async function paged({ fetch: fetch2, render, list, frame = list, ifEmpty, order }) {
  let cursor;
  let isLoading = false;
  const problem = h("div");
  const more = button("Show more", () => void loadMore());
  async function load() {
    const items = [];
    let next = cursor;
    try {
      do {
        const page = await fetch2(next);
        items.push(...page.items);
        next = page.next ?? void 0;
      } while (next !== void 0 && items.length < PAGE_LEN);
    } catch (error) {
      if (items.length === 0) throw error;
      problem.append(failure(error));
    }
    cursor = next;
    more.hidden = next === void 0;
    const elements = (order ? items.sort(order) : items).map(render);
    list.append(...elements);
    return elements;
  }
  async function loadMore() {
    if (isLoading) return;
    isLoading = true;
    problem.replaceChildren();
    try {
      const target = (await load())[0] ?? list;
      target.tabIndex = -1;
      target.focus();
    } catch (error) {
      problem.append(failure(error));
    } finally {
      isLoading = false;
    }
  }
  return (await load()).length ? h("div", { class: "stack" }, frame, problem, more) : empty(ifEmpty);
}

// src/conversation.ts
function conversationList(api2, route, tag) {
  const list = h("tbody");
  return paged({
    fetch: async (cursor) => {
      const page = await api2.get("read", route, { tag, cursor, limit: PAGE_LEN });
      return { items: page.convs, next: page.next };
    },
    render: (one) => row(conversationLink(one.conv, title(one)), one.kind, one.key && quoted(one.key), tagLinks(one), amount(one.head)),
    list,
    frame: table("Conversations", ["Conversation", "Kind", "Key", "Tags", "Messages"], list),
    ifEmpty: "There are no such conversations."
  });
}
var conversation = async ({ api: api2, query }) => conversationView(api2, await api2.get("read", path`/conversations/${query.get("id") ?? ""}`));
async function conversationView(api2, one) {
  const details = facts({
    ID: one.conv,
    Kind: one.kind,
    Key: one.key && quoted(one.key),
    Tags: tagLinks(one),
    Rules: one.rules && Object.entries(one.rules).map(([name, value]) => `${name}: ${value}`).join(", "),
    Frozen: one.frozen && "yes",
    "Restricted users": Array.isArray(one.silenced) && joined(one.silenced.map(userLink)),
    Data: json(one.data)
  });
  const [members, messages] = await Promise.all([memberList(api2, one.conv), messageList(api2, one.conv)]);
  return [h("section", { class: "card" }, h("h2", {}, quoted(title(one))), details), section("Messages, newest first", messages), section("Members", members)];
}
function memberList(api2, conv) {
  const list = h("tbody");
  return paged({
    fetch: async (cursor) => {
      const page = await api2.get("read", path`/conversations/${conv}/members`, { cursor, limit: PAGE_LEN });
      return { items: page.members, next: page.next };
    },
    render: ({ user: user2, role }) => row(userLink(user2), role, actionBar(silence(api2, conv, user2), liftSilence(api2, conv, user2))),
    list,
    frame: table("Members", ["User", "Role", "Actions"], list),
    ifEmpty: "There are no members."
  });
}
function messageList(api2, conv) {
  return paged({
    fetch: async (before) => {
      const { msgs, more } = await api2.get("read", path`/conversations/${conv}/messages`, { before, limit: PAGE_LEN });
      return { items: msgs, next: more && msgs[0] ? String(msgs[0].cseq) : null };
    },
    order: (one, other) => other.cseq - one.cseq,
    render: (message) => h("li", {}, messageView(message), message.body !== void 0 && actionBar(deleteMessage(api2, message))),
    list: h("ol", { class: "card messages" }),
    ifEmpty: "There are no messages."
  });
}
function title(one) {
  return one.name ?? one.users?.join(" and ") ?? one.with ?? one.other ?? one.conv;
}
function tagLinks({ tags = [] }) {
  return joined(tags.map((q) => h("a", { href: address("find", { by: "tag", q }) }, quoted(q))));
}
function joined(elements) {
  return elements.length > 0 && h("span", {}, ...elements.flatMap((element, index) => index ? [", ", element] : [element]));
}

// src/users.ts
var user = ({ api: api2, query }) => userView(api2, query.get("id") ?? "");
async function userView(api2, id) {
  const card = (details) => h("section", { class: "card" }, h("h2", {}, quoted(id)), details, actionBar(ban(api2, id), liftBan(api2, id)));
  try {
    const [{ name, avatar, data }, conversations] = await Promise.all([
      api2.get("read", path`/users/${id}/profile`),
      conversationList(api2, path`/users/${id}/conversations`)
    ]);
    return [card(facts({ Name: quoted(name ?? "Not set"), Avatar: avatar, Data: json(data) })), section("Conversations", conversations)];
  } catch (error) {
    return [card(failure(error))];
  }
}
var bans = async ({ api: api2 }) => {
  const list = h("tbody");
  const all = await paged({
    fetch: async (cursor) => {
      const page = await api2.get("moderate", "/bans", { cursor, limit: PAGE_LEN });
      return { items: page.bans, next: page.next };
    },
    order: (one, other) => one.user.localeCompare(other.user),
    render: ({ user: user2, until: until2 }) => row(userLink(user2), until2 ? time(until2) : "When lifted", actionBar({ ...liftBan(api2, user2), isFinal: true })),
    list,
    frame: table("Bans", ["User", "Ends", "Actions"], list),
    ifEmpty: "No user is banned."
  });
  return [all];
};

// src/find.ts
var SEARCHES = [
  { by: "user", label: "User ID", find: userView },
  { by: "id", label: "Conversation ID", find: async (api2, id) => conversationView(api2, await api2.get("read", path`/conversations/${id.trim()}`)) },
  { by: "key", label: "Group key", find: async (api2, key) => conversationView(api2, await api2.get("read", path`/groups/${key}`)) },
  { by: "tag", label: "Tag", find: async (api2, tag) => [await conversationList(api2, "/conversations", tag)] }
];
var find = async ({ api: api2, query }) => {
  const search = SEARCHES.find(({ by }) => by === query.get("by"));
  const text = query.get("q") ?? "";
  const kind = h("select", {}, ...SEARCHES.map((one) => h("option", { value: one.by, selected: one === search }, one.label)));
  const input = h("input", { type: "search", value: text, required: true, autocomplete: "off", autocapitalize: "none", spellcheck: "false" });
  const onsubmit = (event) => {
    event.preventDefault();
    const before = location.hash;
    location.hash = address("find", { by: kind.value, q: input.value });
    if (location.hash === before) dispatchEvent(new HashChangeEvent("hashchange"));
  };
  const fields = [h("label", {}, "Find by", kind), h("label", { class: "wide" }, "Exact value", input)];
  const form = h("form", { class: "find", role: "search", onsubmit }, ...fields, h("button", { class: "primary" }, "Find"));
  return [form, ...search && text ? await search.find(api2, text).catch((error) => [failure(error)]) : []];
};

// ../../sdk/typescript/ui/body.ts
var IMAGE_TYPE = /^image\/(png|jpeg|gif|webp|avif)$/;
var NAME_LEN_MAX = 255;
var NAME_END_LEN = 8;
function isImageType(type) {
  return IMAGE_TYPE.test(type);
}
function fileName(name) {
  const visible = name.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "") || "file";
  return visible.length > NAME_LEN_MAX ? `${visible.slice(0, NAME_LEN_MAX - NAME_END_LEN - 1)}\u2026${visible.slice(-NAME_END_LEN)}` : visible;
}

// src/evidence.ts
var PICTURE_SIZE_MAX = 16 * 1024 * 1024;
function evidenceView({ api: api2, signal }, report, file) {
  const name = fileName(file.name);
  const type = isImageType(file.type) ? file.type : "application/octet-stream";
  const [picture, problem] = [h("div"), h("div")];
  let loading;
  async function load() {
    const bytes = await api2.bytes("moderate", path`/reports/${report}/files/${file.file}`, signal);
    signal.throwIfAborted();
    const url = URL.createObjectURL(new Blob([bytes], { type }));
    signal.addEventListener("abort", () => URL.revokeObjectURL(url));
    return url;
  }
  async function withUrl(use) {
    problem.replaceChildren();
    try {
      loading ??= load();
      use(await loading);
    } catch (error) {
      loading = void 0;
      problem.replaceChildren(failure(error));
    }
  }
  const download = button("Download", () => void withUrl((href) => h("a", { href, download: name }).click()));
  download.ariaLabel = `Download ${name}`;
  const caption = h("p", { class: "byline" }, quoted(name), h("span", {}, `${size(file.size)}, ${file.type}`), download);
  const element = h("div", { class: "file stack" }, picture, caption, problem);
  if (isImageType(type) && file.size <= PICTURE_SIZE_MAX) {
    whenVisible(element, signal, () => void withUrl((src) => picture.append(h("img", { src, alt: `Reported picture ${name}` }))));
  }
  return element;
}
function whenVisible(element, signal, then) {
  const onChange = (entries) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    then();
  };
  const observer = new IntersectionObserver(onChange, { rootMargin: "100%" });
  observer.observe(element);
  signal.addEventListener("abort", () => observer.disconnect());
}

// src/reports.ts
var STATES = { open: "Open", resolved: "Resolved" };
var reports = async (context) => {
  const state2 = context.query.get("state") === "resolved" ? "resolved" : "open";
  const tabs = Object.entries(STATES).map(([name, label]) => h("a", { href: address("reports", { state: name }), "aria-current": name === state2 && "page" }, label));
  const list = await paged({
    fetch: async (cursor) => {
      const page = await context.api.get("moderate", "/reports", { state: state2, cursor, limit: PAGE_LEN });
      return { items: page.reports, next: page.next };
    },
    order: (one, other) => other.ts - one.ts,
    render: (report) => reportView(context, report),
    list: h("div", { class: "stack" }),
    ifEmpty: `There are no ${state2} reports.`
  });
  return [h("nav", { class: "tabs", "aria-label": "State of the reports" }, ...tabs), list];
};
function reportView(context, { id, conv, cseq, by, reason, comment, ts, state: state2, note, msg, files = [] }) {
  const { api: api2 } = context;
  const { from } = msg;
  return h(
    "article",
    { class: "card stack" },
    h("h2", {}, "Message from ", quoted(from), " ", badge(reason, "bad")),
    messageView(msg, ...files.map((file) => evidenceView(context, id, file))),
    facts({
      "Reported by": h("span", {}, userLink(by), ", ", time(ts)),
      Comment: comment && quoted(comment),
      Conversation: conversationLink(conv),
      Note: note && quoted(note)
    }),
    actionBar(deleteMessage(api2, { conv, cseq, from }), silence(api2, conv, from), ban(api2, from), state2 === "open" && resolve(api2, id))
  );
}

// src/sign-in.ts
function signInForm(onKey, notice) {
  const input = h("input", { type: "password", required: true, autocomplete: "off" });
  const problem = h("div", {}, notice && failure(notice));
  const onsubmit = async (event) => {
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
    h("p", { class: "muted" }, "The key stays in this tab's memory, so a reload signs you out. The console uses the scopes read, write, moderate and events.")
  );
}
async function check(key) {
  if (!/^[!-~]+$/.test(key)) throw new Error("This is not an API key. A key has only ASCII characters, and no spaces.");
  try {
    await new Api(key, () => {
    }).get("moderate", "/bans", { limit: 1 });
  } catch (error) {
    if (!(error instanceof Failure) || error.status === 0 || error.status === 401) throw error;
  }
}

// src/webhooks.ts
var webhooks = async ({ api: api2 }) => {
  const { subscriptions } = await api2.get("events", "/subscriptions");
  if (!subscriptions.length) return [empty("The cluster has no subscriptions.")];
  const rows = subscriptions.map((one) => row(one.name, state(one), amount(one.pending), one.error ? quoted(one.error) : "None"));
  return [
    h("p", { class: "muted" }, "The backlog counts the conversations that have unacknowledged events. It can be 10 seconds old."),
    table("Subscriptions", ["Subscription", "State", "Backlog", "Error"], h("tbody", {}, ...rows))
  ];
};
function state({ active, error }) {
  if (error) return badge("Failing", "bad");
  return active ? badge("Active", "good") : badge("Starting");
}

// src/main.ts
var PRODUCT = "Chatcells console";
var ICON = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path d="M8 0l7 4v8l-7 4-7-4V4z" fill="#0f6078"/></svg>';
var HOME = { name: "reports", title: "Reports", view: reports };
var ROUTES = [
  HOME,
  { name: "find", title: "Find", view: find },
  { name: "user", title: "User", view: user, under: "find" },
  { name: "conversation", title: "Conversation", view: conversation, under: "find" },
  { name: "bans", title: "Bans", view: bans },
  { name: "webhooks", title: "Webhooks", view: webhooks },
  { name: "cells", title: "Cells", view: cells }
];
var menu = h("div", { class: "menu" });
var main = h("main", { class: "stack" });
var api;
var shown = new AbortController();
function signIn(key) {
  const own = new Api(key, () => api === own && signOut("The server no longer accepts the key. Sign in again."));
  api = own;
  void show();
}
function signOut(notice) {
  api = void 0;
  shown.abort();
  document.title = PRODUCT;
  menu.replaceChildren();
  main.replaceChildren(signInForm(signIn, notice));
  main.querySelector("input")?.focus();
}
async function show() {
  if (!api) return;
  shown.abort();
  shown = new AbortController();
  const [, name, search] = /^#(\w*)\??(.*)/.exec(location.hash) ?? [];
  const route = ROUTES.find((one) => one.name === name) ?? HOME;
  const heading = h("h1", { tabindex: -1 }, route.title);
  const content = h("div", {}, empty("Loading\u2026"));
  document.title = `${route.title} \u2013 ${PRODUCT}`;
  menu.replaceChildren(navigation(route), button("Sign out", () => signOut()));
  main.replaceChildren(h("div", { class: "heading" }, heading, button("Refresh", () => void show())), content);
  heading.focus();
  const children = await route.view({ api, query: new URLSearchParams(search), signal: shown.signal }).catch((error) => [failure(error)]);
  content.replaceWith(h("div", { class: "stack" }, ...children));
}
function navigation(current) {
  const link = ({ name, title: title2 }) => h("a", { href: `#${name}`, "aria-current": name === (current.under ?? current.name) && "page" }, title2);
  return h("nav", { class: "tabs", "aria-label": "Console" }, ...ROUTES.filter(({ under }) => !under).map(link));
}
document.head.append(h("link", { rel: "icon", href: URL.createObjectURL(new Blob([ICON], { type: "image/svg+xml" })) }));
document.body.replaceChildren(h("header", {}, h("strong", {}, PRODUCT), menu), main);
addEventListener("hashchange", () => void show());
addEventListener("pagehide", () => signOut());
signOut();
