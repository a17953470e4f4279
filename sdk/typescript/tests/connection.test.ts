/** Tokens, commands over several connections, and what is said about people. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench, BOB, message, told, welcome } from "./bench.ts";

const REFUSED = { t: "err", code: 401, name: "token", temp: false, msg: "not signed by us" };

test("a connection comes back with the resume token, and with a new one when that has expired", () => {
  const bench = new Bench();
  bench.live();
  bench.state.session.closed(1006);
  bench.step();
  assert.equal(bench.hello().tok, "rt");
  bench.state.session.closed(4201);
  bench.step();
  assert.equal(bench.hello().tok, "jwt2");
});

test("a refused resume token is replaced; a refused fresh one is the end", () => {
  const bench = new Bench();
  bench.live();
  bench.state.session.closed(1006);
  bench.step();
  bench.hello();
  bench.say(REFUSED);
  bench.state.session.closed(4403);
  bench.step();
  assert.equal(bench.hello().tok, "jwt2");
  bench.say(REFUSED);
  bench.state.session.closed(4403);
  bench.step();
  assert.deepEqual(bench.state.session.connection, { state: "stopped", why: "token", message: "not signed by us" });
});

test("somebody else's token does not send this user's messages", () => {
  const before = new Bench();
  before.live();
  before.write("for bob");
  before.save();
  const after = new Bench(before.disk, before.clock.time);
  after.hello();
  assert.deepEqual(after.say(welcome({ user: "mallory", resumed: true }), { t: "live", u: 10 }), []);
  assert.equal(after.state.session.connection.state, "stopped");
});

test("a command is asked again, as it was, until there is an answer", () => {
  const bench = new Bench();
  bench.live();
  const answers: unknown[] = [];
  bench.state.session.calls.add({ t: "mk", mid: "m", name: "team", users: [] }, (answer, error) => answers.push(answer ?? error));
  const [{ id, ...first } = { id: 0 }] = bench.step();
  bench.say({ t: "err", id, code: 503, name: "unavailable", temp: true });
  const [{ id: second, ...again } = { id: 0 }] = bench.pass(300);
  assert.deepEqual(again, first);
  const [third] = bench.resume();
  assert.equal(third?.mid, "m");
  assert.notEqual(second, 0);
  bench.say({ t: "ok", id: third!.id, conv: "g" });
  assert.deepEqual(answers, [{ t: "ok", id: third!.id, conv: "g" }]);
});

test("a command waits for the first connection, and ends with the history that it was about", () => {
  const bench = new Bench();
  const errors: (Error | undefined)[] = [];
  bench.state.session.calls.add({ t: "leave", conv: "g" }, (_, error) => errors.push(error));
  assert.deepEqual(bench.live().length, 0);
  assert.deepEqual(errors, []);
  bench.state.session.closed(1006);
  bench.step();
  bench.hello();
  const frames = bench.say(welcome({ resumed: false, why: "epoch", ep: "k2" }), { t: "snap", at: 1, convs: [], next: null });
  assert.deepEqual([frames, errors.length], [[], 1]);
});

test("a refusal says what the server said, and an absent server is no answer in time", () => {
  const bench = new Bench();
  bench.live();
  const errors: any[] = [];
  const ask = () => bench.state.session.calls.add({ t: "leave", conv: "g" }, (_, error) => errors.push(error));
  ask();
  bench.say({ t: "err", id: bench.step()[0]!.id, code: 403, name: "denied", temp: false, msg: "no" });
  assert.deepEqual([errors[0].code, errors[0].reason, errors[0].temporary, errors[0].message], [403, "denied", false, "no"]);
  bench.state.session.closed(1006);
  ask();
  bench.pass(30_001);
  assert.equal(errors[1].message, "request timed out");
});

test("who types is forgotten after a while, or when the message comes", () => {
  const bench = new Bench();
  bench.live();
  const { company } = bench.transients();
  bench.say({ t: "typing", conv: BOB, from: "bob" }, { t: "typing", conv: BOB, from: "alice" });
  assert.deepEqual(company.whoTypes(BOB), ["bob"]);
  bench.pass(6000);
  assert.deepEqual(company.whoTypes(BOB), undefined);
  bench.say({ t: "typing", conv: BOB, from: "bob" });
  bench.say(told(11, 1, "bob", "hi"));
  assert.deepEqual(company.whoTypes(BOB), undefined);
});

test("typing is told every few seconds", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "x")]);
  const key = () => (bench.transients().typing(BOB), bench.step().length);
  assert.deepEqual([key(), key()], [1, 0]);
  bench.pass(3000);
  assert.equal(key(), 1);
});

test("whom one watches is told again on every connection", () => {
  const bench = new Bench();
  bench.live();
  const { company } = bench.transients();
  company.watch(["bob"]);
  const [watch] = bench.step();
  bench.say({ t: "pres", id: watch!.id, users: [{ user: "bob", on: false, seen: 7 }] });
  assert.deepEqual(company.presence("bob"), { online: false, seen: 7 });
  bench.say({ t: "pres", users: [{ user: "bob", on: true }] });
  assert.deepEqual(company.presence("bob"), { online: true });
  company.watch(["bob"]);
  assert.deepEqual(bench.step(), []);
  assert.deepEqual(bench.resume().map((frame) => [frame.t, frame.users]), [["watch", ["bob"]]]);
  assert.equal(company.presence("bob"), undefined);
});

test("a watch that is refused for now is told again, and no other", () => {
  const bench = new Bench();
  bench.live();
  const { session } = bench.state;
  bench.transients().company.watch(["bob"]);
  assert.deepEqual(bench.say({ t: "err", id: bench.step()[0]!.id, code: 429, name: "slow_down", temp: true, retry_ms: 500 }), []);
  assert.equal(session.deadline, bench.clock.time + 500);
  const [again] = bench.pass(500);
  assert.deepEqual([again?.t, again?.users], ["watch", ["bob"]]);
  bench.say({ t: "err", id: again!.id, code: 400, name: "unknown_command", temp: false });
  assert.deepEqual(bench.pass(5000), []);
});
