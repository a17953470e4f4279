# The smallest manifest that is safe in production. Replace the StorageClass, the Secrets, the identity provider and the bucket.
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: chat }
spec:
  # Neither deleting this object nor its namespace removes the data.
  deletionProtection: true
  storage: { class: fast, size: 500Gi }
  resources: { cpu: "4", memory: 16Gi }
  # The three replicas of a cell never share a node.
  placement: { spread: Required }
  gateway: { type: LoadBalancer, tlsSecret: chat-tls }
  tokens: { discovery: true, issuer: "https://accounts.example.com", audience: chat }
  limits: { userRate: 20, addressRate: 50, userDailyMb: 1000 }
  # The Secret holds backup.key (`openssl rand -hex 32`). Keep a copy elsewhere: the backup cannot be read without it.
  # Add AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the Secret, or give the pods a role with serviceAccount.annotations.
  backup: { store: "s3://example-backups/chat", secret: chat-backup }
