---
# Source: chatcells/templates/operator.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: renamed
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
    team: blue
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: chatcells-operator
      app.kubernetes.io/instance: "chatcells"
---
# Source: chatcells/templates/operator.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: renamed
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
    team: blue
automountServiceAccountToken: false
---
# Source: chatcells/templates/operator.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: renamed
  namespace: "chat"
  labels:
    app.kubernetes.io/instance: chatcells
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: chatcells-operator
    app.kubernetes.io/version: 0.4.0
    team: blue
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: chatcells-operator
      app.kubernetes.io/instance: "chatcells"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: chatcells
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: chatcells-operator
        app.kubernetes.io/version: 0.4.0
        sidecar.istio.io/inject: "false"
        team: green
      annotations:
        example.com/owner: 'a: b'
    spec:
      serviceAccountName: renamed
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 10
      priorityClassName: "high"
      securityContext:
        fsGroup: 1000680000
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: pool
                operator: Exists
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        # Ignores the pods of the previous revision; otherwise both new pods could land on the one node without an old pod.
        matchLabelKeys: [pod-template-hash]
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: chatcells-operator
            app.kubernetes.io/instance: "chatcells"
      tolerations:
      # The operator is stateless. The default of five minutes would leave it without a standby for that long.
      - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5 }
      containers:
      - name: operator
        image: docker.io/chatcells/operator@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
        imagePullPolicy: IfNotPresent
        args:
        - --cell-image=docker.io/chatcells/cell@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
        - --log=info
        - --watch-namespace=$(POD_NAMESPACE)
        env:
        - name: POD_NAMESPACE
          valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
        - { name: OTEL_EXPORTER_OTLP_ENDPOINT, value: "http://collector:4318" }
        - { name: OTEL_TRACES_SAMPLER_ARG, value: "0" }
        - name: MALLOC_ARENA_MAX
          value: "2"
        - name: OTEL_EXPORTER_OTLP_HEADERS
          valueFrom:
            secretKeyRef:
              key: headers
              name: otlp
        ports:
        - { name: metrics, containerPort: 9090 }
        livenessProbe:
          httpGet: { path: /livez, port: metrics }
          # On a saturated node the operator answers late, and a restart would not help.
          timeoutSeconds: 5
        readinessProbe:
          httpGet: { path: /readyz, port: metrics }
          periodSeconds: 2
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: false
