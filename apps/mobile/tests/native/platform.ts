/**
 * Gives Jest the globals of a bare React Native app: its own `URL`, `Blob`, `fetch`, `XMLHttpRequest`, `WebSocket` and `AbortController`,
 * and no `crypto`. Only the native modules below them are written here, on Node.js's sockets and files.
 */
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { type ClientRequest, request } from "node:http";
import { fileURLToPath } from "node:url";
import { jest } from "@jest/globals";
import { DeviceEventEmitter } from "react-native";

interface BlobData {
  readonly blobId: string;
  readonly offset: number;
  readonly size: number;
}

interface Query {
  readonly method: string;
  readonly url: string;
  readonly data: { string?: string; base64?: string; blob?: BlobData };
  readonly headers: Record<string, string>;
  readonly responseType: "text" | "base64" | "blob";
}

/** While it is offline, every new connection fails. */
export const network = { isOffline: false };

const NodeWebSocket = WebSocket;
/** Bound now, because a socket can close after Jest has stopped loading modules. */
const emit: (name: string, event: unknown) => void = DeviceEventEmitter.emit.bind(DeviceEventEmitter);
const emitter = { addListener() {}, removeListeners() {} };
const blobs = new Map<string, Buffer>();
const bytesOf = ({ blobId, offset, size }: BlobData): Buffer => (blobs.get(blobId) ?? Buffer.alloc(0)).subarray(offset, offset + size);
const sockets = new Map<number, WebSocket>();
const requests = new Map<number, ClientRequest>();
let lastRequest = 0;

function connect(url: string, protocols: string[], _options: unknown, id: number): void {
  const fail = (): void => emit("websocketFailed", { id, message: "no connection" });
  if (network.isOffline) return void setTimeout(fail);
  const socket = new NodeWebSocket(url, protocols);
  sockets.set(id, socket);
  socket.onopen = () => emit("websocketOpen", { id, protocol: socket.protocol });
  socket.onmessage = ({ data }) => emit("websocketMessage", { id, type: "text", data });
  socket.onclose = ({ code, reason }) => emit("websocketClosed", { id, code, reason });
  socket.onerror = fail;
}

function sendRequest({ method, url, data, headers, responseType }: Query, started: (id: number) => void): void {
  const id = ++lastRequest;
  started(id);
  const fail = (message: string): void => emit("didCompleteNetworkResponse", [id, message, false]);
  const respond = (status: number | undefined, body: Buffer): void => {
    const blob = { blobId: randomUUID(), offset: 0, size: body.length };
    blobs.set(blob.blobId, body);
    emit("didReceiveNetworkResponse", [id, status, {}, url]);
    emit("didReceiveNetworkData", [id, responseType === "blob" ? blob : body.toString(responseType === "text" ? "utf8" : "base64")]);
    emit("didCompleteNetworkResponse", [id, "", false]);
  };
  const body = data.blob ? bytesOf(data.blob) : data.base64 === undefined ? data.string : Buffer.from(data.base64, "base64");
  setTimeout(() => {
    // Android's rules, which are the stricter ones.
    if (url.startsWith("file:")) return responseType === "blob" ? respond(200, readFileSync(fileURLToPath(url))) : fail("unsupported scheme");
    if (body && !data.blob && !headers["content-type"]) return fail("a body needs a content type");
    if (network.isOffline) return fail("no connection");
    const sent = request(url, { method, headers, agent: false }, (response) => {
      const parts: Buffer[] = [];
      response.on("data", (part) => parts.push(part)).on("end", () => respond(response.statusCode, Buffer.concat(parts)));
    });
    requests.set(id, sent.on("error", ({ message }) => fail(message)));
    sent.end(body, () => emit("didSendNetworkData", [id, body?.length ?? 0, body?.length ?? 0]));
  });
}

const NATIVE_MODULES = {
  "WebSocket/NativeWebSocketModule": {
    ...emitter,
    connect,
    send: (text: string, id: number) => sockets.get(id)?.send(text),
    close: (_code: number, _reason: string, id: number) => sockets.get(id)?.close(),
  },
  "Network/NativeNetworkingIOS": { ...emitter, sendRequest, abortRequest: (id: number) => requests.get(id)?.destroy() },
  "Blob/NativeBlobModule": {
    getConstants: () => ({}),
    addNetworkingHandler() {},
    createFromParts: (parts: { data: string | BlobData }[], id: string) => blobs.set(id, Buffer.concat(parts.map(({ data }) => (typeof data === "string" ? Buffer.from(data) : bytesOf(data))))),
  },
  "Blob/NativeFileReaderModule": {
    readAsText: async (blob: BlobData) => bytesOf(blob).toString(),
    readAsDataURL: async (blob: BlobData) => `data:application/octet-stream;base64,${bytesOf(blob).toString("base64")}`,
  },
};

for (const [path, module] of Object.entries(NATIVE_MODULES)) jest.doMock(`react-native/Libraries/${path}`, () => ({ __esModule: true, default: module }));
for (const name of ["crypto", "DOMException", "BroadcastChannel", "ReadableStream", "structuredClone", "navigator", "fetch", "Headers", "Request", "Response"]) {
  Object.defineProperty(globalThis, name, { value: undefined, configurable: true, writable: true });
}
for (const name of ["Segmenter", "ListFormat"]) Reflect.deleteProperty(Intl, name);
jest.requireActual("react-native/Libraries/Core/setUpNavigator");
jest.requireActual("react-native/Libraries/Core/setUpXHR");
