/** What the app accepts from its sign-in form and from links. */
import { expect, test } from "@jest/globals";
import { accountByName } from "../../src/account";
import { parseLink } from "../../src/links";

const jwt = (claims: unknown): string => `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;

test.each([
  [" Chat.example.org ", "https://chat.example.org/"],
  ["https://example.org:8443/chat", "https://example.org:8443/chat/"],
  ["http://192.168.1.20:8080/", "http://192.168.1.20:8080/"],
])("the address %p means %p", (text, server) => {
  expect(accountByName(text, "alice").server).toBe(server);
});

test.each([
  ["http://chat.example.org", "must start with https://"],
  ["http://127.0.0.1.example.org", "must start with https://"],
  ["https://chat.example.org@example.net", "Enter the server's address"],
  ["https://сhat.example.org", "Enter the server's address"],
  ["", "Enter the server's address"],
])("the address %p is refused", (text, message) => {
  expect(() => accountByName(text, "alice")).toThrow(message);
});

test("a link names an account or a chat", () => {
  const token = jwt({ sub: "zoë" });
  expect(parseLink(`chatcells://open#server=https%3A%2F%2Fexample.org&token=${token}`)).toEqual({ account: { server: "https://example.org/", user: "zoë", token } });
  expect(["#to=a+b", "#in=g1", "", "?token=x"].map((rest) => parseLink(`chatcells://open${rest}`))).toEqual([{ conv: "user:a+b" }, { conv: "g1" }, undefined, undefined]);
});

test.each([
  [`server=example.org&token=${jwt({ sub: "a", exp: 1 })}`, "expired"],
  [`server=example.org&token=${jwt(null)}`, "names no user"],
  [`token=${jwt({ sub: "a" })}`, "address"],
  ["to=%00", "names no chat"],
  [`to=${"a".repeat(20_000)}`, "at most 16384"],
])("the bad link %# is refused", (fields, message) => {
  expect(() => parseLink(`chatcells://open#${fields}`)).toThrow(message);
});
