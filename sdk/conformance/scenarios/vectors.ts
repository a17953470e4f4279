/** The golden vectors of the protocol: frames in both directions, errors and close codes. */
import assert from "node:assert/strict";
import { DIRECT, direct, type Frame, message, posted, refusal, stored, vectors } from "../harness/frames.ts";
import { scenario } from "../harness/scenario.ts";
import { until } from "../harness/wait.ts";

const serverFrames = (...types: string[]): Frame[] => vectors("server_valid").map(({ frame }) => JSON.parse(frame)).filter(({ t }) => types.includes(t));

scenario("every valid frame of a live session is accepted", async ({ server, live }) => {
  const peer = await live({ convs: [direct(message(913, "before"))] });
  let useq = 10;
  for (const { frame } of vectors("server_valid")) {
    const { t, n = 1 } = JSON.parse(frame);
    if (["welcome", "snap", "live", "goaway"].includes(t)) continue;
    if (t === "ev") useq += n;
    // The text stays as it is, except for its position and for an ID that no command of the client has.
    peer.say(frame.replace(/"u":\d+/, `"u":${useq}`).replace(/"id":(\d+)/, '"id":1000$1'));
  }
  peer.say({ t: "ev", u: ++useq, k: "show", presence: "everybody" });
  await peer.expectAck(useq);
  assert.equal(server.peers.length, 1);
});

scenario("every valid welcome and snapshot opens a session", async ({ client, server, open, live, reset }) => {
  for (const welcome of serverFrames("welcome")) {
    (await live({ at: 48_240 })).close(4000);
    const peer = await server.accept();
    const snapshot = welcome.resumed ? [] : [{ t: "snap", at: 48_240, convs: [direct()], next: null }];
    peer.say(welcome, ...snapshot, { t: "live", u: 48_240 }, posted(48_241, 1, "hello"));
    await client.expectBodies(DIRECT, ["hello"]);
    await reset();
  }
  for (const snapshot of serverFrames("snap")) {
    await open();
    (await server.accept()).say(serverFrames("welcome").find(({ why }) => why === "new") ?? {}, snapshot, { t: "live", u: snapshot.at });
    await client.ready();
    await client.expectBodies(DIRECT, snapshot.convs.flatMap(({ last }: Frame) => last.map(({ body }: Frame) => body)));
    await reset();
  }
});

scenario("every invalid frame ends the connection without moving the cursor", async ({ server, live, reset }) => {
  for (const { frame } of vectors("server_invalid")) {
    // An event is next in line, so that only its shape is wrong.
    const at = Number(/"u":(\d+)/.exec(frame)?.[1] ?? 1) - 1;
    (await live({ at })).say(frame);
    (await server.accept()).resume(at);
    await reset();
  }
});

const COMMANDS = "read edit del react pin hide report clear timer set block unblock show mk add remove role rename members pins profiles leave";

scenario("each command goes out as its golden vector", async ({ client, server, live }) => {
  await live({ convs: [direct(message(914, "newest"))] });
  const answers: Record<string, Frame> = {
    edit: { rev: 1 },
    del: { rev: 2 },
    react: { rev: 0 },
    mk: { conv: DIRECT },
    members: { t: "members", conv: DIRECT, members: [], next: null },
    pins: { t: "pins", conv: DIRECT, pins: [] },
    profiles: { t: "profiles", profiles: [] },
  };
  // A `mid` is the client's choice, and `join` is the default.
  const essence = ({ id: _id, mid: _mid, a: _a, history = "join", ...fields }: Frame): Frame => ({ ...fields, history });
  for (const type of COMMANDS.split(" ")) {
    const command = vectors("client_valid").map(({ frame }) => JSON.parse(frame)).find(({ t }) => t === type);
    server.answers[type] = () => ({ t: "ok", ...answers[type] });
    await client.command(command);
    assert.deepEqual(essence(await until(type, () => server.received.find(({ t }) => t === type))), essence(command));
  }
});

scenario("a send is repeated after each temporary error, and fails with each other one", async ({ client, live }) => {
  const peer = await live();
  let cseq = 0;
  // The other two end the session.
  for (const { name, temp } of vectors("errors").filter(({ name }) => name !== "token" && name !== "banned")) {
    const outcome = client.send(DIRECT, name).then(({ cseq }) => cseq, ({ reason }) => reason);
    const first = await peer.next("send");
    assert.equal(first.body, name);
    peer.say(refusal(first, name));
    if (temp) {
      const again = await peer.next("send");
      assert.equal(again.mid, first.mid);
      peer.say(stored(again, ++cseq));
    }
    assert.equal(await outcome, temp ? cseq : name);
  }
});

scenario("each close code has the effect of its range", async ({ client, server, live, reset }) => {
  for (const { code } of [...vectors("close_codes"), { code: 4999 }]) {
    (await live()).close(code);
    if (code === 4105) await client.expectStop("replaced");
    else if (code >= 4400 && code < 4500 && code !== 4401) await client.expectStop("protocol");
    else {
      const { tok, resume } = (await server.accept()).hello;
      const expected = { tok: code === 4201 ? "second" : "resume-token", resume: code === 4301 ? undefined : { ep: "k3", useq: 10 } };
      assert.deepEqual({ code, tok, resume }, { code, ...expected });
    }
    await reset();
  }
});
