/** Records and plays voice messages. */
import { IconButton, Label, type OutgoingFile, useUi } from "chatcells/react-native";
import { type Attachment, isVoice, VOICE_NAME } from "chatcells/ui";
import * as Audio from "expo-audio";
import { type ReactElement, useEffect, useRef, useState } from "react";
import { Platform, StyleSheet, View } from "react-native";
import { discardFile } from "./device";
import { GlyphButton } from "./icons";
import { takeFile } from "./pickers";

/** About 10 MB. The recorder pauses there. */
const RECORDING_MAX_MS = 10 * 60_000;
const TICK_MS = 250;
/** The name tells other apps that the container has no pictures. */
const EXTENSION = Platform.OS === "web" ? "weba" : "m4a";

type Send = (file: OutgoingFile) => Promise<void>;

export function renderRecorder(send: Send): ReactElement {
  return <Recorder send={send} />;
}

export function renderAudio(file: Attachment, getUrl: () => Promise<string>): ReactElement {
  return <Player file={file} getUrl={getUrl} />;
}

function Recorder({ send }: { send: Send }): ReactElement {
  const { theme, attempt } = useUi();
  const recorder = Audio.useAudioRecorder(Audio.RecordingPresets.HIGH_QUALITY);
  const [elapsedMs, setElapsedMs] = useState<number>();
  const isRecording = elapsedMs !== undefined;
  useEffect(() => {
    if (!isRecording) return;
    const timer = setInterval(() => {
      const status = recorder.getStatus();
      if (status.isRecording && status.durationMillis >= RECORDING_MAX_MS) recorder.pause();
      setElapsedMs(status.durationMillis);
    }, TICK_MS);
    return () => clearInterval(timer);
  }, [isRecording, recorder]);
  const start = async (): Promise<void> => {
    if (!(await Audio.requestRecordingPermissionsAsync()).granted) throw new Error("Allow the microphone in the system settings first.");
    await Audio.setAudioModeAsync({ allowsRecording: true, playsInSilentMode: true });
    await recorder.prepareToRecordAsync();
    recorder.record();
    setElapsedMs(0);
  };
  const stop = async (): Promise<string> => {
    setElapsedMs(undefined);
    await recorder.stop();
    await Audio.setAudioModeAsync({ allowsRecording: false });
    if (!recorder.uri) throw new Error("Nothing was recorded.");
    return recorder.uri;
  };
  const finish = async (): Promise<void> => {
    const file = await takeFile(await stop(), `${VOICE_NAME}.${EXTENSION}`);
    await send({ id: file, name: file.name, size: file.size, type: "application/octet-stream" });
  };
  if (!isRecording) return <GlyphButton glyph="mic-outline" label="Record a voice message" onPress={() => attempt(start())} />;
  return (
    <View style={styles.row}>
      <Label color={theme.danger}>● {clock(elapsedMs / 1000)}</Label>
      <GlyphButton glyph="trash-outline" label="Discard the recording" onPress={() => attempt(stop().then(discardFile))} />
      <IconButton icon="send" isFilled label="Send the recording" onPress={() => attempt(finish())} />
    </View>
  );
}

/** The file is requested when the user first plays it. */
function Player({ file, getUrl }: { file: Attachment; getUrl: () => Promise<string> }): ReactElement {
  const { theme, attempt } = useUi();
  const player = Audio.useAudioPlayer();
  const { playing, currentTime, duration } = Audio.useAudioPlayerStatus(player);
  const isLoaded = useRef(false);
  // A browser's recording does not state its length.
  const length = Number.isFinite(duration) ? duration : 0;
  const play = async (): Promise<void> => {
    await Audio.setAudioModeAsync({ playsInSilentMode: true });
    if (!isLoaded.current || (length > 0 && currentTime >= length - TICK_MS / 1000)) player.replace({ uri: await getUrl() });
    isLoaded.current = true;
    player.play();
  };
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
  player: { width: 220, maxWidth: "100%" },
  track: { flex: 1, gap: 4 },
  bar: { height: 3, borderRadius: 2 },
});
