/** Which gateway the client tries next when it knows others than the configured ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench } from "./bench.ts";

function attempts(bench: Bench, count: number): string[] {
  bench.connects = [];
  while (bench.connects.length < count) {
    bench.state.session.closed(1006);
    bench.hello();
  }
  return bench.connects.map((url) => new URL(url).host);
}

test("other gateways are tried only after the configured one, and then in turn with it", () => {
  const bench = new Bench(undefined, 0, { urls: ["ws://a/v1/ws"], fallbackUrls: () => ["http://a", "http://b", "http://c"] });
  assert.deepEqual(attempts(bench, 6), ["a", "b", "a", "c", "a", "b"]);
  bench.state.session.closed(1006);
  bench.live();
  assert.deepEqual(attempts(bench, 2), ["a", "c"], "a new outage starts with the configured one");
});

test("the token is not sent without TLS if the configured gateway has TLS", () => {
  const bench = new Bench(undefined, 0, { urls: ["wss://a/v1/ws"], fallbackUrls: () => ["http://b", "ftp://d", "https://c"] });
  assert.deepEqual(attempts(bench, 4), ["a", "c", "a", "c"]);
});

test("an invalid list is reported, and the configured gateway is still tried", (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const bench = new Bench(undefined, 0, { fallbackUrls: () => ["no URL"] });
  assert.deepEqual([attempts(bench, 3), logged.mock.callCount()], [["a", "a", "a"], 1]);
});
