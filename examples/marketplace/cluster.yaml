apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata:
  name: marketplace
spec:
  # Only the backend decides who talks to whom.
  permissions: {startDirect: false, createGroups: false, addMembers: false}
  beforeSend:
    url: http://127.0.0.1:8000/check
    signing: {file: signing.key}
    types: [send, edit, react]
    onFailure: deny
  subscriptions:
    - name: records
      url: http://127.0.0.1:8000/events
      signing: {file: signing.key}
      types: [message.created, message.updated]
