Pod::Spec.new do |s|
  s.name = 'NoBackup'
  s.version = '1.0.0'
  s.summary = 'Keeps the SQLite databases out of backups'
  s.author = 'Chatcells'
  s.homepage = 'https://example.org/chatcells'
  s.license = 'Apache-2.0'
  s.platforms = { ios: '16.4' }
  s.source = { git: '' }
  s.static_framework = true
  s.source_files = '*.swift'
  s.dependency 'ExpoModulesCore'
end
