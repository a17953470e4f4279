/** `may` against the table in the protocol reference, which the server's tests read too. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { ChatClient } from "../client/types.ts";
import { type Action, may } from "../ui/permissions.ts";

const ACTIONS: Record<string, Action> = { edit: "edit", del: "delete", pin: "pin", timer: "setTimer", rename: "rename", add: "addMembers", members: "listMembers", leave: "leave" };
const CONDITIONS: Record<string, object> = {
  "no condition": {},
  silence: { silenced: true },
  frozen: { frozen: true },
  "send: admin": { rules: { send: "admin" } },
  "members: admin": { rules: { members: "admin" } },
  "add: nobody": { rules: { add: "nobody" } },
  "leave: false": { rules: { leave: false } },
  "edit: false": { rules: { edit: false } },
  "delete: false": { rules: { delete: false } },
  "timer: false": { rules: { timer: false } },
};

test("an interface offers what the manual allows", () => {
  const rows = readFileSync("docs/reference/protocol-applications.md", "utf8").split("## Who may do what")[1]?.split("\n") ?? [];
  for (const [command, action] of Object.entries(ACTIONS)) {
    const [, , least, inDirect, stoppedBy = ""] = rows.map((row) => row.split("|")).find(([, first]) => first?.includes(`\`${command}\``)) ?? [];
    assert.ok(least && inDirect, command);
    for (const role of ["member", "admin", undefined]) {
      for (const [condition, state] of Object.entries(CONDITIONS)) {
        const conversation = { kind: role ? "group" : "direct", ...state };
        const chat = { features: ["pins", "rename"], conversation: () => conversation, role: () => role } as unknown as ChatClient;
        const hasRole: boolean = role ? role === "admin" || least.includes("Member") : inDirect.includes("Yes");
        const isStopped = stoppedBy.includes(condition) && (role === "member" || !condition.endsWith(": admin"));
        assert.equal(may(chat, "conv", action), hasRole && !isStopped, `${command} by ${role} under ${condition}`);
      }
    }
  }
});
