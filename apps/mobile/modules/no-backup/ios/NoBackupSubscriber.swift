// Excludes the folder of expo-sqlite from iCloud and computer backups, at every start. Expo has no API for that.
import ExpoModulesCore

public class NoBackupSubscriber: ExpoAppDelegateSubscriber {
  public func application(_ application: UIApplication, didFinishLaunchingWithOptions launchOptions: [UIApplication.LaunchOptionsKey: Any]? = nil) -> Bool {
    var folder = URL.documentsDirectory.appending(path: "SQLite", directoryHint: .isDirectory)
    var values = URLResourceValues()
    values.isExcludedFromBackup = true
    do {
      try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
      try folder.setResourceValues(values)
    } catch {
      NSLog("failed to exclude the database from backups: %@", error.localizedDescription)
    }
    return true
  }
}
