/** Records and plays voice messages. */
import { IconButton, Label, type OutgoingFile, useUi } from "chatcells/react-native";
import { type Attachment, isVoice, VOICE_NAME } from "chatcells/ui";
import * as Audio from "expo-audio";
import { type ReactElement, useEffect, useRef, useState } from "react";
import { Keyboard, Platform, StyleSheet, View } from "react-native";
import { discardFile } from "./device";
import { GlyphButton } from "./icons";
import { takeFile } from "./pickers";

/** About 10 MB. The recorder pauses there. */
const RECORDING_MAX_MS = 10 * 60_000;
const TICK_MS = 250;
/** Each of the recorder's buttons appears where another one was, so it ignores the second half of a double tap. */
const DOUBLE_TAP_MS = 500;
/** iOS cannot play WebM, so a browser records AAC too if it can. */
const AAC = "audio/mp4;codecs=mp4a.40.2";
const HAS_AAC = Platform.OS !== "web" || !!globalThis.MediaRecorder?.isTypeSupported(AAC);
/** The name tells other apps that the container has no pictures. */
const EXTENSION = HAS_AAC ? "m4a" : "weba";
const { HIGH_QUALITY } = Audio.RecordingPresets;
const PRESET = HAS_AAC ? { ...HIGH_QUALITY, web: { ...HIGH_QUALITY.web, mimeType: AAC } } : HIGH_QUALITY;

type Send = (file: OutgoingFile) => Promise<void>;

export function renderRecorder(send: Send): ReactElement {
  return <Recorder send={send} />;
}

export function renderAudio(file: Attachment, getUrl: () => Promise<string>, card: ReactElement): ReactElement {
  return <Player file={file} getUrl={getUrl} card={card} />;
}

/** While it records, its controls cover the composer, whose draft would replace them. If they go all the same, the microphone stops. */
function Recorder({ send }: { send: Send }): ReactElement {
  const { theme, attempt, notify } = useUi();
  const recorder = Audio.useAudioRecorder(PRESET);
  const [elapsedMs, setElapsedMs] = useState<number>();
  const [armedFor, setArmedFor] = useState<boolean>();
  const isRecording = elapsedMs !== undefined;
  const microphone = useRef<"off" | "on" | "gone">("off");
  useEffect(() => {
    const timer = setTimeout(() => setArmedFor(isRecording), DOUBLE_TAP_MS);
    return () => clearTimeout(timer);
  }, [isRecording]);
  useEffect(() => {
    if (!isRecording) return;
    const timer = setInterval(() => {
      const status = recorder.getStatus();
      if (status.isRecording && status.durationMillis >= RECORDING_MAX_MS) recorder.pause();
      setElapsedMs(status.durationMillis);
    }, TICK_MS);
    return () => clearInterval(timer);
  }, [isRecording, recorder]);
  useEffect(() => {
    microphone.current = "off";
    return () => {
      if (microphone.current === "on") abandon(recorder).catch((error) => console.warn("failed to stop the recorder:", error));
      microphone.current = "gone";
    };
  }, [recorder]);
  const isGone = (): boolean => microphone.current === "gone";
  const start = async (): Promise<void> => {
    if (!(await Audio.requestRecordingPermissionsAsync()).granted) return notify("Allow the microphone in the system settings first.");
    if (isGone()) return;
    Keyboard.dismiss();
    await Audio.setAudioModeAsync({ allowsRecording: true, playsInSilentMode: true });
    await recorder.prepareToRecordAsync();
    recorder.record();
    if (isGone()) return abandon(recorder);
    microphone.current = "on";
    setElapsedMs(0);
  };
  const stop = async (): Promise<string> => {
    microphone.current = "off";
    setElapsedMs(undefined);
    await recorder.stop();
    const { uri } = recorder;
    await Audio.setAudioModeAsync({ allowsRecording: false });
    if (!uri) throw new Error("the recorder has made no file");
    return uri;
  };
  const finish = async (): Promise<void> => {
    const file = await takeFile(await stop(), `${VOICE_NAME}.${EXTENSION}`);
    await send({ id: file, name: file.name, size: file.size, type: "application/octet-stream" });
  };
  const begin = (): void => {
    setArmedFor(undefined);
    attempt(start().finally(() => setArmedFor(false)));
  };
  const disabled = armedFor !== isRecording;
  if (!isRecording) return <GlyphButton glyph="mic-outline" label="Record a voice message" disabled={disabled} onPress={begin} />;
  return (
    <View style={[StyleSheet.absoluteFill, styles.row, styles.recording, { backgroundColor: theme.background }]}>
      <GlyphButton glyph="trash-outline" label="Discard the recording" onPress={() => attempt(stop().then(discardFile))} />
      <Label color={theme.danger}>● {clock(elapsedMs / 1000)}</Label>
      <IconButton icon="send" isFilled label="Send the recording" disabled={disabled} onPress={() => attempt(finish())} />
    </View>
  );
}

/** For a recorder whose component is gone. iOS and Android stop it when they release it, and a browser does not. */
async function abandon(recorder: Audio.AudioRecorder): Promise<void> {
  if (Platform.OS === "web") await recorder.stop().then(() => discardFile(recorder.uri ?? ""));
  await Audio.setAudioModeAsync({ allowsRecording: false });
}

/** The file is requested when the user first plays it. If this device cannot play it, `card` offers the file instead. */
function Player({ file, getUrl, card }: { file: Attachment; getUrl: () => Promise<string>; card: ReactElement }): ReactElement {
  const { theme, attempt } = useUi();
  const player = Audio.useAudioPlayer();
  const { playing, currentTime, duration, error } = Audio.useAudioPlayerStatus(player);
  // The next status has no error again.
  const [isFailed, setFailed] = useState(false);
  if (error && !isFailed) setFailed(true);
  const isLoaded = useRef(false);
  // A browser's recording does not state its length.
  const length = Number.isFinite(duration) ? duration : 0;
  const play = async (): Promise<void> => {
    await Audio.setAudioModeAsync({ playsInSilentMode: true });
    if (!isLoaded.current || (length > 0 && currentTime >= length - TICK_MS / 1000)) player.replace({ uri: await getUrl() });
    isLoaded.current = true;
    player.play();
  };
  if (isFailed) return card;
  const name = isVoice(file) ? VOICE_NAME : file.name;
  return (
    <View style={[styles.row, styles.player]}>
      <GlyphButton glyph={playing ? "pause" : "play"} label={`${playing ? "Pause" : "Play"} ${name}`} onPress={() => (playing ? player.pause() : attempt(play()))} />
      <View style={styles.track}>
        <Label scale={0.85} color={theme.muted} numberOfLines={1}>
          {currentTime > 0 ? clock(currentTime) : name}
        </Label>
        <View style={[styles.bar, { backgroundColor: theme.muted }]}>
          <View style={[styles.bar, { backgroundColor: theme.accent, width: `${length > 0 ? Math.min(100, (100 * currentTime) / length) : 0}%` }]} />
        </View>
      </View>
    </View>
  );
}

function clock(seconds: number): string {
  return `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;
}

const styles = StyleSheet.create({
  row: { flexDirection: "row", alignItems: "center", gap: 4 },
  recording: { justifyContent: "space-between", paddingHorizontal: 8 },
  player: { width: 220, maxWidth: "100%" },
  track: { flex: 1, gap: 4 },
  bar: { height: 3, borderRadius: 2 },
});
