/** What the app needs of iOS and Android beside the database. `device.web.ts` is the same for the web build. */
import { File, Paths } from "expo-file-system";
import * as SecureStore from "expo-secure-store";
import { Linking, Platform } from "react-native";
import type { Account } from "./account";

const KEY = "account";
/** The token stays out of backups and off other devices. */
const PROTECTION = { keychainAccessible: SecureStore.AFTER_FIRST_UNLOCK_THIS_DEVICE_ONLY };

/** The Android emulator reaches its host's loopback interface at this address. */
export const DEFAULT_SERVER: string = process.env.EXPO_PUBLIC_CHAT_URL ?? (__DEV__ ? `http://${Platform.OS === "android" ? "10.0.2.2" : "127.0.0.1"}:8080` : "");

/** The keychain outlives an uninstall and the database does not, so an account without its database is deleted. */
export async function loadAccount(database: string): Promise<Account | undefined> {
  if (Platform.OS === "ios" && !new File(Paths.document, "SQLite", database).exists) await saveAccount(undefined);
  const text = await SecureStore.getItemAsync(KEY, PROTECTION);
  return text === null ? undefined : JSON.parse(text);
}

export async function saveAccount(account: Account | undefined): Promise<void> {
  await (account ? SecureStore.setItemAsync(KEY, JSON.stringify(account), PROTECTION) : SecureStore.deleteItemAsync(KEY, PROTECTION));
}

/** The app keeps no history of links. */
export async function isLinkUsedUp(_account: Account): Promise<boolean> {
  return false;
}

/** Pickers, the recorder and the image loader keep their files there. */
export function clearCache(): void {
  for (const entry of Paths.cache.list()) entry.delete();
}

/** Deletes a temporary copy that has been read. */
export function discardFile(uri: string): void {
  if (uri.startsWith(Paths.cache.uri)) new File(uri).delete();
}

/** Reports the link that started the app, and each later one. Returns a function that ends it. */
export function watchLinks(open: (url: string) => void): () => void {
  Linking.getInitialURL().then((url) => url && open(url), console.error);
  const subscription = Linking.addEventListener("url", ({ url }) => open(url));
  return () => subscription.remove();
}
