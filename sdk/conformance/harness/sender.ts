/** A bare connection to a real cluster, which plays the other user without any client library. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { WebSocket } from "ws";
import type { Cluster } from "./cluster.ts";
import type { Frame } from "./frames.ts";

/** The server's limit is 64. */
const IN_FLIGHT_MAX = 48;

/** Sends the bodies in order, and resolves to the conversation's ID. */
export async function sendAs(cluster: Cluster, from: string, to: string, bodies: readonly unknown[]): Promise<string> {
  const tok = await cluster.token(from);
  const socket = new WebSocket(cluster.urls[0] ?? "", "chat.v1.json");
  const say = (frame: Frame) => socket.send(JSON.stringify(frame));
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  let [sent, answered] = [0, 0];
  const sendMore = (): void => {
    for (; sent < bodies.length && sent - answered < IN_FLIGHT_MAX; sent++) {
      say({ t: "send", id: sent, to: { user: to }, mid: randomUUID(), body: bodies[sent] });
    }
  };
  await once(socket, "open");
  socket.on("close", (code) => reject(new Error(`the sender's connection closed with code ${code}`)));
  socket.on("message", (data) => {
    const frames = String(data).split("\n").filter(Boolean).map((line): Frame => JSON.parse(line));
    for (const frame of frames) {
      if (frame.t === "err") reject(new assert.AssertionError({ message: JSON.stringify(frame) }));
      if (frame.t === "ok" && ++answered === bodies.length) resolve(frame.conv);
      if (frame.t === "ok" || frame.t === "live") sendMore();
    }
    const last = frames.findLast(({ t }) => t === "ev");
    if (last) say({ t: "ack", u: last.u });
  });
  say({ t: "hello", v: 1, dev: "sender", tok });
  return promise.finally(() => socket.close());
}
