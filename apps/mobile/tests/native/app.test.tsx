/** The app and the guide's example as iOS runs them, under React Native's polyfills. Stand-ins replace Expo's native modules. */
import "./platform";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, jest, test } from "@jest/globals";
import { act, configure, fireEvent, render, screen, waitFor } from "@testing-library/react-native";
import type { ClientMessage } from "chatcells";
import { ChatUi, ChatView, LocalFile, MessageList, type SqliteDatabase } from "chatcells/react-native";
import * as Notifications from "expo-notifications";
import { Platform, Text, View } from "react-native";
import { App } from "../../src/app";
import { saveAccount } from "../../src/device";
import { startPush } from "../../src/notifications";
import { address, folder, name, open, token, until } from "./cluster";
import { openDatabase } from "./database";

const mockSecrets = new Map<string, string>();
const mockOpen = async (file: string): Promise<SqliteDatabase> => openDatabase(join(folder, file));
const mockPath = (file: string): string => join(folder, file);

jest.mock("expo-sqlite", () => ({
  openDatabaseAsync: (file: string) => mockOpen(file),
  deleteDatabaseAsync: (file: string) => process.getBuiltinModule("node:fs/promises").rm(mockPath(file)),
}));
jest.mock("expo-secure-store", () => ({
  getItemAsync: async (key: string) => mockSecrets.get(key) ?? null,
  setItemAsync: async (key: string, value: string) => mockSecrets.set(key, value),
  deleteItemAsync: async (key: string) => mockSecrets.delete(key),
}));
jest.mock("expo-notifications", () => {
  const { jest } = require("@jest/globals");
  const subscribe = () => jest.fn(() => ({ remove() {} }));
  return {
    requestPermissionsAsync: jest.fn(async () => ({ granted: false })),
    getDevicePushTokenAsync: async () => ({ type: "ios", data: "first" }),
    addPushTokenListener: subscribe(),
    addNotificationResponseReceivedListener: subscribe(),
    getLastNotificationResponse: () => null,
    clearLastNotificationResponse() {},
    setBadgeCountAsync: jest.fn(),
    dismissAllNotificationsAsync: jest.fn(),
    unregisterForNotificationsAsync: jest.fn(),
  };
});
jest.mock("expo", () => ({ isRunningInExpoGo: () => false }));
jest.mock("expo-file-system", () => ({
  Paths: { cache: { list: () => [] } },
  File: class {
    readonly exists: boolean;
    constructor(...path: string[]) {
      this.exists = process.getBuiltinModule("node:fs").existsSync(mockPath(path.at(-1) ?? ""));
    }
  },
}));
jest.mock("expo-network", () => ({ addNetworkStateListener: () => ({ remove() {} }) }));
jest.mock("expo-audio", () => ({ useAudioRecorder: () => ({}), RecordingPresets: { HIGH_QUALITY: {} } }));
jest.mock("expo-clipboard", () => ({}));
jest.mock("expo-status-bar", () => ({ StatusBar: () => null }));
jest.mock("expo-document-picker", () => ({}));
jest.mock("expo-image-manipulator", () => ({}));
jest.mock("expo-image-picker", () => ({}));
jest.mock("@expo/vector-icons/Ionicons", () => () => null);
jest.mock("react-native-safe-area-context", () => require("react-native-safe-area-context/jest/mock").default);

configure({ asyncUtilTimeout: 20_000 });
// The test renderer has no layout. With this one, every row is on the screen.
Object.assign((View as unknown as { prototype: object }).prototype, { getBoundingClientRect: () => ({ top: 0, bottom: 100, height: 100 }) });

async function press(...names: readonly (string | RegExp)[]): Promise<void> {
  for (const name of names) await fireEvent.press(await screen.findByRole("button", { name }));
}

test("the components take a theme and a translation", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [chat, other] = await Promise.all([open(alice), open(bob)]);
  await render(
    <ChatUi client={chat} theme={{ text: "#123456" }} strings={{ message: "Nachricht", send: "Senden", today: "Heute" }}>
      <ChatView conv={`user:${bob}`} />
    </ChatUi>,
  );
  await fireEvent.changeText(screen.getByLabelText("Nachricht"), "Hallo");
  await press("Senden");
  await screen.findByText("Heute");
  expect(JSON.stringify(screen.getByText("Hallo").props.style)).toContain("#123456");
  await screen.findByRole("button", { name: /Delivered$/ });
  expect(other.conversations()).toMatchObject([{ last: { body: "Hallo" } }]);
  await screen.unmount();
});

test("renderBody draws the app's own bodies, and leaves the others to the default", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [chat, other] = await Promise.all([open(alice), open(bob)]);
  for (const body of [{ order: 4711 }, "Thanks"]) await other.sendAndWait(`user:${alice}`, body);
  const renderBody = ({ body }: ClientMessage) => (typeof body === "object" ? <Text>Order {(body as { order: number }).order}</Text> : undefined);
  await render(
    <ChatUi client={chat} renderBody={renderBody}>
      <MessageList conv={`user:${bob}`} />
    </ChatUi>,
  );
  for (const text of ["Order 4711", "Thanks"]) await screen.findByText(text);
  await screen.unmount();
});

test("the guide's app has at most 30 lines, and chats", async () => {
  const source = readFileSync(join(__dirname, "example.tsx"), "utf8");
  expect(readFileSync(join(__dirname, "../../../../docs/guides/client-react-native.md"), "utf8")).toContain(`\`\`\`tsx\n${source}\`\`\``);
  expect(source.trimEnd().split("\n").length).toBeLessThanOrEqual(30);
  const alice = name("alice");
  Object.assign(process.env, { EXPO_PUBLIC_CHAT_URL: `http://${await address()}`, EXPO_PUBLIC_CHAT_TOKEN: await token(alice) });
  const opening = jest.spyOn(require("../../node_modules/chatcells/dist/commonjs/react-native/open.js"), "openNativeClient");
  const Example = require("./example").default;
  await render(<Example />);
  await fireEvent.changeText(await screen.findByLabelText("Message"), "Hello");
  await press("Send");
  await screen.findByRole("button", { name: /Sent$/ });
  await screen.unmount();
  const opened: { close(): Promise<void> } = await opening.mock.results[0]?.value;
  await opened.close();
});

test("with the user's permission, the device's token and each later one are registered", async () => {
  const chat = await open(name("alice"));
  // The cluster has no key for APNs.
  const register = jest.spyOn(chat, "registerDevice").mockResolvedValue();
  jest.mocked(Notifications.requestPermissionsAsync).mockResolvedValueOnce({ granted: true } as never);
  const onError = jest.fn();
  const stop = startPush(chat, onError);
  await waitFor(() => expect(register).toHaveBeenCalled());
  jest.mocked(Notifications.addPushTokenListener).mock.lastCall?.[0]({ type: "ios", data: "second" });
  stop();
  expect(register.mock.calls).toEqual(["first", "second"].map((token) => [{ provider: "apns", token, text: true }]));
  expect(onError).not.toHaveBeenCalled();
});

test("a token that has outlived an uninstall is deleted", async () => {
  const alice = name("alice");
  await saveAccount({ server: `http://${await address()}/`, user: alice, token: await token(alice) });
  await render(<App />);
  await screen.findByLabelText("Token");
  expect(mockSecrets.size).toBe(0);
  await screen.unmount();
});

test("on Android, a received photo never reaches the image loader as a URL, which it would cache", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [chat, other] = await Promise.all([open(alice), open(bob)]);
  const gif = Buffer.from("GIF89a and its pixels");
  await other.sendAndWait(`user:${alice}`, { files: [{ id: new LocalFile(new Uint8Array(gif).buffer), name: "a.gif" }] });
  const platform = jest.replaceProperty(Platform, "OS", "android");
  try {
    await render(
      <ChatUi client={chat}>
        <MessageList conv={`user:${bob}`} />
      </ChatUi>,
    );
    const sources = (): unknown[] => screen.container.queryAll(({ type }) => type === "Image").map(({ props }) => props.source.uri);
    await waitFor(() => expect(sources()).toEqual([`data:application/octet-stream;base64,${gif.toString("base64")}`]));
    await screen.unmount();
  } finally {
    platform.restore();
  }
});

test("the badge follows, a notification opens its conversation, and a sign-out clears both", async () => {
  const [alice, bob] = [name("alice"), name("bob")];
  await saveAccount({ server: `http://${await address()}/`, user: alice, token: await token(alice) });
  await (await mockOpen("chatcells.db")).closeAsync();
  const other = await open(bob);
  const { conv } = await other.sendAndWait(`user:${alice}`, "Are you there?");
  await render(<App />);
  // Never 0 before that, which would cancel the notifications on Android.
  await waitFor(() => expect(jest.mocked(Notifications.setBadgeCountAsync).mock.calls).toEqual([[1]]));
  const tapped = jest.mocked(Notifications.addNotificationResponseReceivedListener).mock.lastCall?.[0];
  const tap = (user: string): Promise<void> => act(() => tapped?.({ notification: { request: { content: {}, trigger: { type: "push", payload: { user, conversation: conv } } } } } as never));
  await tap(bob);
  expect(screen.queryByLabelText("Message")).toBeNull();
  await tap(alice);
  await screen.findByLabelText("Message");
  await waitFor(() => expect(Notifications.setBadgeCountAsync).toHaveBeenLastCalledWith(0));
  await act(() => until(other, "it is read", () => other.messages(conv)[0]?.state === "read"));

  await press("Back", "Account", "Sign out");
  await screen.findByText(/^Signing out removes/);
  await press("Sign out");
  await screen.findByLabelText("Token");
  expect([mockSecrets.size, jest.mocked(Notifications.dismissAllNotificationsAsync).mock.calls.length]).toEqual([0, 1]);
  expect(() => readFileSync(join(folder, "chatcells.db"))).toThrow("ENOENT");
});
