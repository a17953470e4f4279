/** Push notifications and the badge on iOS and Android. */
import type { ChatClient } from "chatcells";
import { conversationOfPush, keepRegistered } from "chatcells/react-native";
import { isRunningInExpoGo } from "expo";
import * as Notifications from "expo-notifications";
import { Platform } from "react-native";

/** Asks for permission, and keeps this device's token registered. Returns a function that ends it. */
export function startPush(chat: ChatClient, onError: (error: unknown) => void): () => void {
  // Its token would belong to another app.
  if (isRunningInExpoGo()) return () => {};
  let stop: (() => void) | undefined = () => {};
  const register = ({ type, data }: Notifications.DevicePushToken): void => {
    stop?.();
    stop &&= keepRegistered(chat, { provider: type === "ios" ? "apns" : "fcm", token: data, text: true }, onError);
  };
  const begin = async (): Promise<void> => {
    // Android asks for permission only once a channel exists. `defaultChannel` in app.json names it too.
    if (Platform.OS === "android") await Notifications.setNotificationChannelAsync("default", { name: "Messages", importance: Notifications.AndroidImportance.HIGH });
    if ((await Notifications.requestPermissionsAsync()).granted) register(await Notifications.getDevicePushTokenAsync());
  };
  begin().catch(onError);
  const renewals = Notifications.addPushTokenListener(register);
  return () => {
    renewals.remove();
    stop?.();
    stop = undefined;
  };
}

/** Reports the conversation of each notification that the user taps, also of the one that started the app. */
export function watchTaps(user: string, open: (conv: string) => void): () => void {
  const follow = (response: Notifications.NotificationResponse | null): void => {
    const conv = response && conversationOf(response.notification, user);
    Notifications.clearLastNotificationResponse();
    if (conv) open(conv);
  };
  follow(Notifications.getLastNotificationResponse());
  const taps = Notifications.addNotificationResponseReceivedListener(follow);
  return () => taps.remove();
}

export async function setBadge(count: number): Promise<void> {
  await Notifications.setBadgeCountAsync(count);
}

/** `isRegistered`: the server may still have this device's token, so it must stop working. */
export async function clearNotifications({ isRegistered }: { isRegistered: boolean }): Promise<void> {
  await Promise.all([Notifications.dismissAllNotificationsAsync(), setBadge(0)]);
  if (isRegistered && !isRunningInExpoGo()) await Notifications.unregisterForNotificationsAsync();
}

/** APNs has the fields beside `aps`, and FCM in `data`. */
function conversationOf({ request }: Notifications.Notification, user: string): string | undefined {
  const trigger = request.trigger as Partial<Notifications.PushNotificationTrigger> | null;
  return [trigger?.payload, trigger?.remoteMessage?.data, request.content.data].map((data) => conversationOfPush(data, user)).find(Boolean);
}
