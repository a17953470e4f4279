/** The files of a message: photos inline, sounds in the app's player, and all others as cards. */
import { type ReactElement, useEffect, useState } from "react";
import { Image, Linking, Pressable, ScrollView, StyleSheet, View } from "react-native";
import { useChat } from "../react/index.ts";
import { type Attachment, isImage, isImageType, mediaKind } from "../ui/body.ts";
import { UserError } from "../ui/translate.ts";
import { useUi } from "./context.ts";
import { Hint, Icon, IconButton, Label } from "./controls.tsx";
import { dataUri, uncachedUri } from "./files.ts";
import { useIsLive } from "./hooks.ts";

const PHOTO_WIDTH = 240;
/** Width by height. A taller or wider photo is cropped, and complete in the large view. */
const RATIO_MIN = 0.7;
const RATIO_MAX = 3;
const RATIO_USUAL = 4 / 3;
/** The large view scrolls a photo that is taller than a phone's screen, such as a long screenshot. The size is the sender's claim. */
const RATIO_SCROLLED = 0.4;
const RATIO_LARGE_MIN = 0.02;

interface Props {
  readonly conv: string;
  readonly file: Attachment;
  readonly onLongPress?: () => void;
}

export function AttachmentView(props: Props): ReactElement {
  const { conv, file, onLongPress } = props;
  const [chat, { theme, strings, renderAudio, attempt }] = [useChat(), useUi()];
  // A URL expires, so each use asks for a new one.
  const getUrl = async (): Promise<string> => {
    if (chat.pendingFile(file.id)) throw new UserError(strings.fileNotSent);
    return (await chat.download(conv, file.id)).url;
  };
  if (isImage(file)) return <Photo {...props} />;
  const card = (
    <Pressable role="button" onPress={() => attempt(getUrl().then((url) => Linking.openURL(url)))} onLongPress={onLongPress} style={styles.card}>
      <Icon name="file" color={theme.accent} size={30} />
      <View style={styles.shrink}>
        <Label bold scale={0.92} numberOfLines={1} ellipsizeMode="middle">
          {file.name}
        </Label>
        {file.size !== undefined && (
          <Label scale={0.8} color={theme.muted}>
            {strings.fileSize(file.size)}
          </Label>
        )}
      </View>
    </Pressable>
  );
  return renderAudio && mediaKind(file) === "audio" ? <View>{renderAudio(file, getUrl, card)}</View> : card;
}

function Photo({ conv, file, onLongPress }: Props): ReactElement {
  const { theme, strings, showOverlay } = useUi();
  const shape = file.width && file.height ? Math.max(RATIO_LARGE_MIN, file.width / file.height) : RATIO_USUAL;
  const [ratio, isLong] = [Math.min(RATIO_MAX, Math.max(RATIO_MIN, shape)), shape < RATIO_SCROLLED];
  const large = (
    <View role="dialog" aria-modal aria-label={strings.photo(file.name)} style={{ flex: 1, backgroundColor: theme.field }}>
      <ScrollView tabIndex={0} contentContainerStyle={isLong ? { aspectRatio: shape } : styles.fill}>
        <Picture conv={conv} id={file.id} resizeMode="contain" />
      </ScrollView>
      <View style={styles.close}>
        <IconButton icon="close" isFilled label={strings.close} onPress={() => showOverlay(undefined)} />
      </View>
    </View>
  );
  return (
    <Pressable
      role="button"
      aria-label={strings.photo(file.name)}
      onPress={() => showOverlay(large)}
      onLongPress={onLongPress}
      style={[styles.photo, { height: PHOTO_WIDTH / ratio, backgroundColor: theme.field }]}
    >
      <Picture conv={conv} id={file.thumb ?? file.id} resizeMode="cover" />
    </Pressable>
  );
}

/** Loads only what the server has recognized as an image, because the type in the body is the sender's claim. */
function Picture({ conv, id, resizeMode }: { conv: string; id: string; resizeMode: "cover" | "contain" }): ReactElement | null {
  const [chat, isLive, { strings }] = [useChat(), useIsLive(), useUi()];
  const [loaded, setLoaded] = useState<{ id: string; uri: string }>();
  const [isFailed, setFailed] = useState(false);
  const isLoaded = loaded?.id === id;
  useEffect(() => {
    const pending = chat.pendingFile(id);
    if (isLoaded || (!pending && !isLive)) return;
    let isCurrent = true;
    // Decoders recognize the format by the content.
    const source = pending ? dataUri(pending, "image/jpeg") : chat.download(conv, id).then(({ url, type }) => (isImageType(type) ? uncachedUri(url) : undefined));
    const show = (uri: string | undefined): void => {
      if (!isCurrent) return;
      setFailed(uri === undefined);
      if (uri !== undefined) setLoaded({ id, uri });
    };
    source.then(show, () => show(undefined));
    return () => {
      isCurrent = false;
    };
  }, [chat, conv, id, isLive, isLoaded]);
  if (isFailed || (!loaded && !isLive && !chat.pendingFile(id))) return <Hint>{strings.photoUnavailable}</Hint>;
  return loaded ? <Image source={{ uri: loaded.uri }} resizeMode={resizeMode} onError={() => setFailed(true)} style={StyleSheet.absoluteFill} /> : null;
}

const styles = StyleSheet.create({
  card: { flexDirection: "row", alignItems: "center", gap: 10, minHeight: 48 },
  fill: { flex: 1, justifyContent: "center" },
  shrink: { flexShrink: 1 },
  photo: { width: PHOTO_WIDTH, maxWidth: "100%", marginVertical: 3, borderRadius: 12, overflow: "hidden", justifyContent: "center" },
  close: { position: "absolute", top: 12, end: 12 },
});
