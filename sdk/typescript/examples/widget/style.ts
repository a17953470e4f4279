/** The look of the chat box. In pixels, as the page around it may have changed what a `rem` is. */
export const STYLE = `
:host {
  all: initial !important;
  color-scheme: inherit !important;
  --accent: var(--chat-accent, light-dark(#0f6078, #86cbe0));
  --on-accent: var(--chat-on-accent, light-dark(#ffffff, #062530));
  --surface: light-dark(#ffffff, #182023);
  --soft: light-dark(#eef2f4, #26343a);
  --ink: light-dark(#1a2327, #e4eaec);
  --muted: light-dark(#566269, #9daab0);
  --line: light-dark(#dde3e6, #2b373b);
  font: 15px/1.45 system-ui, sans-serif !important;
}

* {
  box-sizing: border-box;
  margin: 0;
  padding: 0;
}

[hidden] {
  display: none !important;
}

:focus-visible {
  outline: 2px solid var(--accent);
  outline-offset: 2px;
}

button {
  border: 0;
  border-radius: 10px;
  background: none;
  color: inherit;
  font: inherit;
  cursor: pointer;
}

svg {
  display: block;
  width: 22px;
  height: 22px;
  fill: none;
  stroke: currentColor;
  stroke-width: 2;
  stroke-linecap: round;
  stroke-linejoin: round;
}

.opener,
.box {
  position: fixed;
  z-index: 2147483000;
  inset-inline-end: 20px;
}

.opener svg {
  width: 28px;
  height: 28px;
}

.opener {
  inset-block-end: 20px;
  display: grid;
  place-items: center;
  width: 56px;
  height: 56px;
  border-radius: 50%;
  background: var(--accent);
  color: var(--on-accent);
  box-shadow: 0 4px 16px #00000040;
}

.unread {
  position: absolute;
  inset-block-start: -4px;
  inset-inline-end: -4px;
  min-width: 22px;
  padding: 0 6px;
  border-radius: 11px;
  background: #a8232f;
  color: #ffffff;
  font-size: 13px;
  font-weight: 650;
  line-height: 22px;
  text-align: center;
}

.box {
  inset-block-end: 88px;
  display: flex;
  flex-direction: column;
  width: min(360px, 100vw - 40px);
  height: min(520px, 100dvh - 108px);
  overflow: hidden;
  border: 1px solid var(--line);
  border-radius: 16px;
  background: var(--surface);
  color: var(--ink);
  box-shadow: 0 8px 32px #00000033;
}

header {
  display: flex;
  align-items: center;
  justify-content: space-between;
  padding: 12px 12px 12px 16px;
  border-block-end: 1px solid var(--line);
}

h2 {
  font-size: 16px;
}

header p {
  color: var(--muted);
  font-size: 13px;
}

header button {
  padding: 8px;
  color: var(--muted);
}

.connection {
  background: var(--soft);
  color: var(--muted);
  font-size: 13px;
}

.connection:not(:empty) {
  padding: 8px 16px;
  /* A short break is nobody's concern. */
  animation: late 1s;
}

@keyframes late {
  from,
  to {
    position: absolute;
    visibility: hidden;
  }
}

.scroller {
  flex: 1;
  overflow-y: auto;
  overscroll-behavior: contain;
  padding: 12px 16px;
}

.scroller:focus-visible {
  outline-offset: -2px;
}

.earlier {
  display: block;
  margin: 0 auto 8px;
  padding: 4px 12px;
  color: var(--accent);
  font-size: 13px;
}

ol {
  display: flex;
  flex-direction: column;
  gap: 8px;
  list-style: none;
}

li {
  display: flex;
  flex-direction: column;
  align-items: flex-start;
  max-width: 85%;
}

li.mine {
  align-items: flex-end;
  align-self: flex-end;
  text-align: end;
}

li p {
  padding: 8px 12px;
  border-radius: 14px;
  background: var(--soft);
  overflow-wrap: anywhere;
  white-space: pre-wrap;
}

.mine p {
  text-align: start;
  background: var(--accent);
  color: var(--on-accent);
}

small {
  padding: 2px 4px 0;
  color: var(--muted);
  font-size: 12px;
}

li button {
  padding: 2px 4px;
  color: var(--accent);
  font-size: 13px;
  text-decoration: underline;
}

form {
  display: flex;
  align-items: flex-end;
  gap: 8px;
  padding: 12px;
  border-block-start: 1px solid var(--line);
}

textarea {
  flex: 1;
  min-width: 0;
  max-height: 120px;
  padding: 8px 14px;
  border: 1px solid var(--line);
  border-radius: 20px;
  background: var(--surface);
  color: inherit;
  font: inherit;
  field-sizing: content;
  resize: none;
}

textarea:focus-visible {
  border-color: var(--accent);
  outline-width: 1px;
  outline-offset: 0;
}

textarea::placeholder {
  color: var(--muted);
  opacity: 1;
}

.send {
  flex: none;
  padding: 9px;
  border-radius: 50%;
  background: var(--accent);
  color: var(--on-accent);
}

/* For screen readers only. */
.spoken {
  position: absolute;
  width: 1px;
  height: 1px;
  overflow: hidden;
  clip-path: inset(50%);
  white-space: nowrap;
}
`;
