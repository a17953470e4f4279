/** A scripted server on the loopback interface. It answers what clients ask by themselves, and leaves the rest to the scenario. */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type WebSocket, WebSocketServer } from "ws";
import { direct, type Frame, TS, welcome } from "./frames.ts";
import { until } from "./wait.ts";

/** `undefined` leaves a command to the scenario. */
type Answers = Record<string, (command: Frame) => Frame | undefined>;

const ROUTINE: Answers = {
  ping: () => ({ t: "pong", now: TS }),
  inline: () => ({ t: "ok" }),
  blocks: () => ({ t: "blocks", users: [], next: null }),
  convs: () => ({ t: "convs", convs: [], next: null, unread: 0 }),
  pins: ({ conv }) => ({ t: "pins", conv, pins: [] }),
  hist: ({ conv, since }) => ({ t: "page", conv, msgs: [], more: false, eseq: since }),
};

export class Server {
  /** Every frame of every connection. */
  readonly received: Frame[] = [];
  readonly peers: Peer[] = [];
  readonly answers = { ...ROUTINE };
  /** It answers each upgrade with status 503. */
  isDown = false;
  #accepted = 0;
  readonly #listener = new WebSocketServer({
    host: "127.0.0.1",
    port: 0,
    path: "/v1/ws",
    verifyClient: ({ req }, done) => done(!this.isDown && req.headers["sec-websocket-protocol"] === "chat.v1.json", 503),
  }).on("connection", (socket) => this.peers.push(new Peer(socket, this)));

  static async start(): Promise<Server> {
    const server = new Server();
    await once(server.#listener, "listening");
    return server;
  }

  get url(): string {
    return `ws://127.0.0.1:${(this.#listener.address() as AddressInfo).port}/v1/ws`;
  }

  /** The next connection, once it has said `hello`. */
  async accept(): Promise<Peer> {
    const peer = await until("a connection", () => this.peers[this.#accepted]);
    this.#accepted++;
    peer.hello = await peer.next("hello");
    return peer;
  }

  /** Ends the connections, as a crash does. */
  dropAll(): void {
    for (const peer of this.peers) peer.drop();
    this.#accepted = this.peers.length;
  }

  async stop(): Promise<void> {
    this.dropAll();
    await new Promise((resolve) => this.#listener.close(resolve));
  }
}

export class Peer {
  hello: Frame = {};
  /** The highest acknowledgement. */
  acked = 0;
  /** The frames that {@link next} has not returned. */
  readonly inbox: Frame[] = [];
  readonly #socket: WebSocket;

  constructor(socket: WebSocket, server: Server) {
    this.#socket = socket;
    socket.on("message", (data) => {
      for (const frame of String(data).split("\n").filter(Boolean).map((line): Frame => JSON.parse(line))) {
        server.received.push(frame);
        this.acked = Math.max(this.acked, frame.a ?? 0, frame.t === "ack" ? frame.u : 0);
        const answer = server.answers[frame.t]?.(frame);
        if (answer) this.say({ ...answer, id: frame.id });
        else if (frame.t && frame.t !== "ack") this.inbox.push(frame);
      }
    });
  }

  /** Sends the frames in one WebSocket message. */
  say(...frames: (Frame | string)[]): void {
    this.#socket.send(frames.map((frame) => (typeof frame === "string" ? frame : JSON.stringify(frame))).join("\n"));
  }

  /** Starts a live session from a snapshot. */
  snapshot({ at = 10, convs = [direct()], why = "new", ep = "k3" } = {}): this {
    this.say(welcome({ resumed: false, why, ep, head: at }), { t: "snap", at, convs, next: null, unread: 0 }, { t: "live", u: at });
    return this;
  }

  /** Checks the client's cursor, and replays the events. */
  resume(useq: number, ...events: Frame[]): this {
    assert.deepEqual(this.hello.resume, { ep: "k3", useq });
    const head = events.at(-1)?.u ?? useq;
    this.say(welcome({ resumed: true, head }), ...events, { t: "live", u: head });
    return this;
  }

  /** The next frame that needs the scenario's answer, which must have this type. */
  async next(type: string): Promise<Frame> {
    const frame = await until(`a ${type} frame`, () => this.inbox.shift());
    assert.equal(frame.t, type, JSON.stringify(frame));
    return frame;
  }

  async expectAck(useq: number): Promise<void> {
    await until(`the acknowledgement of ${useq}`, () => this.acked >= useq || this.#socket.readyState !== this.#socket.OPEN || undefined);
    assert.equal(this.acked, useq);
  }

  async expectClosed(): Promise<void> {
    await until("the end of the connection", () => this.#socket.readyState === this.#socket.CLOSED || undefined);
  }

  /** Stops reading, as a host without power does. */
  freeze(): void {
    this.#socket.pause();
  }

  close(code: number): void {
    this.#socket.close(code);
  }

  drop(): void {
    this.#socket.terminate();
  }
}
