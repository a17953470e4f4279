apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata:
  name: assistant
spec:
  subscriptions:
    - name: questions
      types: [message.created]
