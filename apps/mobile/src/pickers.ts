/** The entries of the attach menu. */
import { type ComposerExtensions, fileFromUri, type LocalFile, type OutgoingFile } from "chatcells/react-native";
import { type ChosenFile, fileName, UserError } from "chatcells/ui";
import { getDocumentAsync } from "expo-document-picker";
import { ImageManipulator, SaveFormat } from "expo-image-manipulator";
import * as ImagePicker from "expo-image-picker";
import { discardFile } from "./device";

/** The limit is on the shorter edge, so that a long screenshot stays readable. `pixels` bounds the memory. */
interface SizeMax {
  readonly edge: number;
  readonly pixels: number;
}

/** More than any phone's screen shows. */
const PHOTO: SizeMax = { edge: 1920, pixels: 16_000_000 };
/** More than twice the size of a photo in a message, for dense screens. */
const THUMB: SizeMax = { edge: 540, pixels: 1_000_000 };
const QUALITY = 0.8;
/** What a draft holds. */
const PHOTOS_MAX = 10;
/** These can have transparent pixels, which JPEG turns black. */
const TRANSPARENT = /\b(png|gif|webp|avif|svg)\b/i;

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
  if (!(await ImagePicker.requestCameraPermissionsAsync()).granted) throw new UserError("Allow the camera in the system settings first.");
  return photos(await ImagePicker.launchCameraAsync());
}

/** A file is sent unchanged, with any metadata in it. */
async function pickDocuments(): Promise<ChosenFile[]> {
  const { assets } = await getDocumentAsync({ multiple: true, base64: false });
  return (assets ?? []).map(({ uri, name, size = 1 }) => {
    const prepare = async (): Promise<OutgoingFile> => {
      const file = await takeFile(uri, fileName(name));
      return { id: file, name: file.name, size: file.size, type: "application/octet-stream" };
    };
    return { name, size, prepare };
  });
}

/** One at a time, because a decoded photo takes about 50 MB. Encoding it again drops its location and all other metadata. */
async function photos({ assets }: ImagePicker.ImagePickerResult): Promise<OutgoingFile[]> {
  const files: OutgoingFile[] = [];
  for (const asset of assets ?? []) {
    const format = TRANSPARENT.test(asset.mimeType ?? asset.uri) ? SaveFormat.PNG : SaveFormat.JPEG;
    const name = fileName(`${(asset.fileName ?? "Photo").replace(/\.\w+$/, "")}.${format === SaveFormat.PNG ? "png" : "jpg"}`);
    const { file, width, height } = await encode(asset, name, format, PHOTO);
    const thumb = scaleOf(asset, THUMB) < 1 ? (await encode(asset, "thumbnail", format, THUMB)).file : undefined;
    discardFile(asset.uri);
    files.push({ id: file, name, size: file.size, type: `image/${format}`, width, height, thumb });
  }
  return files;
}

function scaleOf({ width, height }: ImagePicker.ImagePickerAsset, { edge, pixels }: SizeMax): number {
  return Math.min(edge / Math.min(width, height), Math.sqrt(pixels / (width * height)));
}

async function encode(asset: ImagePicker.ImagePickerAsset, name: string, format: SaveFormat, max: SizeMax): Promise<{ file: LocalFile; width: number; height: number }> {
  const [context, scale] = [ImageManipulator.manipulate(asset.uri), scaleOf(asset, max)];
  if (scale < 1) context.resize({ width: Math.ceil(asset.width * scale) });
  const image = await context.renderAsync();
  const { uri, width, height } = await image.saveAsync({ format, compress: QUALITY });
  const file = await takeFile(uri, name);
  image.release();
  context.release();
  return { file, width, height };
}
