/** Node.js's SQLite with the four methods of `expo-sqlite` that the store uses. */
import type { SqliteDatabase } from "chatcells/react-native";

export function openDatabase(path: string): SqliteDatabase {
  const db = new (process.getBuiltinModule("node:sqlite").DatabaseSync)(path);
  return {
    execAsync: async (sql) => db.exec(sql),
    runAsync: async (sql, params) => db.prepare(sql).run(...params),
    getAllAsync: async (sql, params) => db.prepare(sql).all(...params),
    closeAsync: async () => db.close(),
  };
}
