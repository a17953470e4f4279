/** The SQLite store keeps the contract of `Store`. */
import { expect, test } from "@jest/globals";
import { sqliteStore } from "chatcells/react-native";
import { openDatabase } from "./database";

test("it lists the keys with a prefix in order, across pages", async () => {
  const store = await sqliteStore(openDatabase(":memory:"));
  const entries = Array.from({ length: 4500 }, (_, at): [string, unknown] => [`a/${String(at).padStart(4, "0")}`, { at }]);
  await store.write([["b/0", 1], ["a", 2], ["a/😀", "5"], ...[...entries].reverse()]);
  await store.write([["a/0001", undefined]]);
  expect(await store.list("a/")).toEqual([...entries.filter((_, at) => at !== 1), ["a/😀", "5"]]);
});

test("a write that fails changes nothing, and the next one succeeds", async () => {
  const db = openDatabase(":memory:");
  const store = await sqliteStore(db);
  await store.write([["kept", 1]]);
  await db.execAsync("PRAGMA max_page_count = 8");
  await expect(store.write([["kept", undefined], ["file", new ArrayBuffer(1_000_000)]])).rejects.toThrow("full");
  await store.write([["next", 2]]);
  expect(await store.list("")).toEqual([["kept", 1], ["next", 2]]);
});
