import type { ChatClient } from "chatcells";
import { ChatUi, ChatView, openNativeClient, sqliteStore } from "chatcells/react-native";
import { openDatabaseAsync } from "expo-sqlite";
import { useEffect, useState } from "react";
import { KeyboardAvoidingView } from "react-native";
import { SafeAreaProvider, SafeAreaView } from "react-native-safe-area-context";

const urls = [process.env.EXPO_PUBLIC_CHAT_URL ?? ""];
const token = process.env.EXPO_PUBLIC_CHAT_TOKEN ?? "";
const opening = openDatabaseAsync("chat.db")
  .then(sqliteStore)
  .then((store) => openNativeClient({ urls, token, store }));

export default function App() {
  const [client, setClient] = useState<ChatClient>();
  useEffect(() => void opening.then(setClient), []);
  return (
    <SafeAreaProvider>
      <KeyboardAvoidingView behavior="padding" style={{ flex: 1 }}>
        <SafeAreaView style={{ flex: 1 }}>
          <ChatUi client={client}>{client && <ChatView conv="user:bob" />}</ChatUi>
        </SafeAreaView>
      </KeyboardAvoidingView>
    </SafeAreaProvider>
  );
}
