/** The entries of the attach menu. */
import { type ComposerExtensions, fileFromUri, type LocalFile, type OutgoingFile } from "chatcells/react-native";
import { fileName } from "chatcells/ui";
import { getDocumentAsync } from "expo-document-picker";
import { ImageManipulator, SaveFormat } from "expo-image-manipulator";
import * as ImagePicker from "expo-image-picker";
import { discardFile } from "./device";

/** More than any phone's screen shows. */
const PHOTO_EDGE_MAX = 2560;
/** Three times the size of a photo in a message, for dense screens. */
const THUMB_EDGE_MAX = 720;
const QUALITY = 0.8;
/** With its thumbnail, each is two of a message's ten files. */
const PHOTOS_MAX = 5;

export const SOURCES: ComposerExtensions["sources"] = [
  { label: "Photos", pick: async () => photos(await ImagePicker.launchImageLibraryAsync({ allowsMultipleSelection: true, selectionLimit: PHOTOS_MAX })) },
  { label: "Camera", pick: takePhoto },
  { label: "File", pick: pickDocuments },
];

/** Reads a temporary file, and deletes it. */
export function takeFile(uri: string, name: string): Promise<LocalFile> {
  return fileFromUri(uri, name).finally(() => discardFile(uri));
}

async function takePhoto(): Promise<OutgoingFile[]> {
  if (!(await ImagePicker.requestCameraPermissionsAsync()).granted) throw new Error("Allow the camera in the system settings first.");
  return photos(await ImagePicker.launchCameraAsync());
}

/** A file is sent unchanged, with any metadata in it. */
async function pickDocuments(): Promise<OutgoingFile[]> {
  const { assets } = await getDocumentAsync({ multiple: true, base64: false });
  const files = await Promise.all((assets ?? []).map(({ uri, name }) => takeFile(uri, fileName(name))));
  return files.map((file) => ({ id: file, name: file.name, size: file.size, type: "application/octet-stream" }));
}

/** One at a time, because a decoded photo takes about 50 MB. Encoding it again drops its location and all other metadata. */
async function photos({ assets }: ImagePicker.ImagePickerResult): Promise<OutgoingFile[]> {
  const files: OutgoingFile[] = [];
  for (const asset of assets ?? []) {
    const name = `${fileName(asset.fileName ?? "Photo").replace(/\.\w+$/, "")}.jpg`;
    const { file, width, height } = await encode(asset, name, PHOTO_EDGE_MAX);
    const thumb = Math.max(width, height) > THUMB_EDGE_MAX ? (await encode(asset, "thumbnail", THUMB_EDGE_MAX)).file : undefined;
    discardFile(asset.uri);
    files.push({ id: file, name, size: file.size, type: "image/jpeg", width, height, thumb });
  }
  return files;
}

async function encode(asset: ImagePicker.ImagePickerAsset, name: string, edgeMax: number): Promise<{ file: LocalFile; width: number; height: number }> {
  const context = ImageManipulator.manipulate(asset.uri);
  if (Math.max(asset.width, asset.height) > edgeMax) context.resize(asset.width > asset.height ? { width: edgeMax } : { height: edgeMax });
  const image = await context.renderAsync();
  const { uri, width, height } = await image.saveAsync({ format: SaveFormat.JPEG, compress: QUALITY });
  const file = await takeFile(uri, name);
  image.release();
  context.release();
  return { file, width, height };
}
