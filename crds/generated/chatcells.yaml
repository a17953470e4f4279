---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chatclusters.chatcells.dev
spec:
  group: chatcells.dev
  names:
    categories:
    - all
    kind: ChatCluster
    plural: chatclusters
    shortNames:
    - chat
    singular: chatcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.cells
      name: Cells
      type: integer
    - jsonPath: .status.replicas
      name: Replicas
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].reason
      name: Activity
      type: string
    - jsonPath: .status.conditions[?(@.type=="BackedUp")].reason
      name: Backup
      type: string
    - jsonPath: .status.capacity.used
      name: Capacity
      type: number
    - jsonPath: .status.capacity.boundBy
      name: Bound By
      priority: 1
      type: string
    - jsonPath: .status.level
      name: Level
      priority: 1
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          A ChatCluster is a sharded, replicated chat service. Its users are distributed
          over cells (shards).
        properties:
          spec:
            description: Desired state of the cluster. Every field is optional.
            properties:
              api:
                description: >-
                  The server API for the application's backend. Changing it starts a rolling
                  update.
                nullable: true
                properties:
                  enabled:
                    description: |-
                      Serves the API. On Kubernetes it is at port 8090 of the Service `<cluster>-api`. Default: false on Kubernetes,
                      true in a local cluster.
                    nullable: true
                    type: boolean
                  rate:
                    description: "Requests per second for each key and replica, with bursts of ten times as many. Default: unlimited."
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  tlsSecret:
                    description: |-
                      Name of a Secret of type `kubernetes.io/tls`. If set, the API is served over HTTPS. A renewed certificate is
                      loaded without a restart. Kubernetes only. Default: no TLS.
                    maxLength: 253
                    nullable: true
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
              authoritiesConfigMap:
                description: |-
                  Name of a ConfigMap with a PEM CA bundle under the key `ca.crt`. Replicas trust these CAs in addition to the
                  public ones when they fetch `tokens.jwksUrl` and send push notifications. The bundle is read at pod startup;
                  changing the name starts a rolling update. Kubernetes only. Default: public CAs only.
                nullable: true
                type: string
              autoscaling:
                description: |-
                  Adds and removes cells with the load. The operator never writes `cells`, and ignores later changes of it. To
                  turn autoscaling off, remove this field and set `cells` in the same change. Default: off.
                nullable: true
                properties:
                  maxCells:
                    description: Largest number of cells, from 1 to 10000. A new value applies at once. Required.
                    format: int32
                    maximum: 10000.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  minCells:
                    description: "Smallest number of cells, from 1 to `maxCells`. A new value applies at once. Default: 1."
                    format: int32
                    maximum: 10000.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  scaleDownAfterS:
                    description: |-
                      Time in seconds (0 to 2592000) for which the load must fit into fewer cells before cells are removed.
                      Default: 86400 (one day).
                    format: int32
                    maximum: 2592000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  scaleUpAfterS:
                    description: "Time in seconds (0 to 2592000) for which the load must exceed the target before cells are added. Default: 300."
                    format: int32
                    maximum: 2592000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  target:
                    description: |-
                      Fraction of the cells' capacity above which cells are added, from 0.01 to 1. Cells are removed only if the
                      remaining ones stay below nine tenths of it. Default: 0.8.
                    format: double
                    maximum: 1.0
                    minimum: 0.01
                    nullable: true
                    type: number
                type: object
                x-kubernetes-validations:
                - message: autoscaling.maxCells is required
                  rule: has(self.maxCells)
                - message: autoscaling.minCells must not exceed autoscaling.maxCells
                  rule: "!has(self.minCells) || !has(self.maxCells) || self.minCells <= self.maxCells"
              backup:
                description: "Continuous, encrypted backup of every cell. Changing it starts a rolling update. Default: off."
                nullable: true
                properties:
                  endpoint:
                    description: "URL of an S3-compatible server, for example `https://s3.example.org`. Default: Amazon S3."
                    maxLength: 1024
                    nullable: true
                    pattern: ^https?://[^@?#]+$
                    type: string
                  intervalS:
                    description: "Seconds between uploads of new log entries, from 1 to 300. Default: 1."
                    format: int32
                    maximum: 300.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  keepDays:
                    description: |-
                      Days to which a point-in-time restore can go back, from 1 to 28. The store `cells` keeps only the newest base
                      and its log. Default: 7.
                    format: int32
                    maximum: 28.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  keyFile:
                    description: |-
                      Path of a file with the encryption key. Credentials come from the environment. Local clusters only; rejected
                      on Kubernetes. Required for a bucket or a folder.
                    maxLength: 4096
                    nullable: true
                    type: string
                  region:
                    description: "Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`."
                    nullable: true
                    pattern: ^[A-Za-z0-9_-]{1,63}$
                    type: string
                  secret:
                    description: |-
                      Name of a Secret with the encryption key (64 hexadecimal digits) under `backup.key` and, unless the pods use
                      workload identity, `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Without the key the backup is lost.
                      Kubernetes only. Required for a bucket; the store `cells` uses a generated key.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  store:
                    description: |-
                      Where backups are stored: `s3://BUCKET/PREFIX`, `file:///FOLDER` (local clusters only), or `cells` for
                      Reed-Solomon pieces on the volumes of other cells, which do not survive the loss of the cluster. `none` turns
                      backups off and deletes nothing outside the cluster. A bucket prefix or folder serves one cluster. Required.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: backup.store is required
                  rule: has(self.store)
                - message: "backup.keyFile is for local clusters only: use backup.secret"
                  rule: "!has(self.keyFile)"
                - message: backup.store must be s3://BUCKET/PREFIX, cells or none
                  rule: "!has(self.store) || self.store in ['cells', 'none'] || self.store.startsWith('s3://')"
                - message: an s3:// store requires backup.secret, a Secret with the key backup.key
                  rule: "!has(self.store) || !self.store.startsWith('s3://') || has(self.secret)"
              balance:
                description: |-
                  Rebalancing policy. With `automatic`, the operator moves ranges to balance the load between cells. With
                  `manual`, ranges move only to fill empty cells, to drain cells, to relieve a nearly full cell, and on request
                  (`kubectl chat rebalance` or a RangeMove). Default: `automatic`.
                enum:
                - automatic
                - manual
                nullable: true
                type: string
              beforeSend:
                description: |-
                  A hook that allows, replaces or rejects each message of a client before it is stored. Changing it starts a
                  rolling update. Default: none.
                nullable: true
                properties:
                  allowHttp:
                    description: "Permits an http `url` with any host. Default: false."
                    nullable: true
                    type: boolean
                  onFailure:
                    description: |-
                      What happens to a command if the hook fails or times out: with `allow` it proceeds, and with `deny` the client gets
                      a temporary error. Default: `deny`.
                    enum:
                    - allow
                    - deny
                    - null
                    nullable: true
                    type: string
                  signing:
                    description: |-
                      Location of the one or two `whsec_` secrets, one per line, with which requests are signed. Replicas reload them
                      without a restart. Required with `url`.
                    nullable: true
                    properties:
                      file:
                        description: Path of a file with the secrets. Local clusters only; rejected on Kubernetes.
                        nullable: true
                        type: string
                      secret:
                        description: Name of a Secret with the secrets under the key `signing.key`. Kubernetes only.
                        maxLength: 253
                        nullable: true
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: set signing.secret; signing.file is for local clusters only
                      rule: has(self.secret) && !has(self.file)
                  timeoutMs:
                    description: "Time in milliseconds (50 to 5000) within which the hook must answer. Default: 1000."
                    format: int32
                    maximum: 5000.0
                    minimum: 50.0
                    nullable: true
                    type: integer
                  types:
                    description: "The commands that the hook gets. Default: all of them."
                    items:
                      enum:
                      - send
                      - edit
                      - mk
                      - add
                      - react
                      - rename
                      - upload
                      - signal
                      - join
                      type: string
                    maxItems: 16
                    minItems: 1
                    nullable: true
                    type: array
                  url:
                    description: "Address to which commands are posted: https, or http to loopback. Required."
                    maxLength: 2000
                    nullable: true
                    pattern: ^https?://[^/?#@ ]+([/?][!-~]*)?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: the hook needs both url and signing
                  rule: has(self.url) && has(self.signing)
                - message: "http would send messages unencrypted; use https or a loopback address, or set allowHttp: true beside the url"
                  rule: "!has(self.url) || self.url.startsWith('https://') || (has(self.allowHttp) && self.allowHttp) || self.url.matches(r'^http://(localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\])(:[0-9]+)?([/?]|$)')"
              capacity:
                description: |-
                  Limits of one cell, for `status.capacity` and autoscaling. They are not enforced, and changing them restarts no
                  replica. Default: measured by each cell.
                nullable: true
                properties:
                  bytes:
                    description: |-
                      Size of the data at which a cell is full, for example `100Gi` or `100000000000`. Minimum: 1Mi. Default: what its
                      volumes can hold, and at most 500G.
                    maxLength: 32
                    minimum: 1048576.0
                    nullable: true
                    pattern: >-
                      ^\+?(0*[1-9][0-9]*(\.[0-9]*)?|0*\.0*[1-9][0-9]*)([KMGTPE]i|[kMGTPE]|[eE]\+?[0-9]{1,2})?$
                    x-kubernetes-int-or-string: true
                  connections:
                    description: |-
                      Connected devices of its users at which a cell is full. Default: 150000, or the connections that its replicas
                      accept after one of them has failed.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  messagesPerSecond:
                    description: |-
                      Messages per second at which a cell is full. They are counted as in the status: a direct message counts twice,
                      and a group message once per member. Default: estimated from the leader's CPU time per message.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
              cells:
                default: 1
                description: |-
                  Number of cells (shards) that the users are distributed over, from 1 to 10000. Ranges move online when this
                  changes. Scaling down removes the highest-numbered cells. With `autoscaling`, this is only the initial number.
                  Default: 1.
                format: int32
                maximum: 10000.0
                minimum: 1.0
                nullable: true
                type: integer
              coldStorage:
                description: "Seals old history into a bucket, a folder or pieces on other cells. Changing it starts a rolling update. Default: off."
                nullable: true
                properties:
                  afterDays:
                    description: "Age in days at which messages are sealed, from 1 to 36500. Default: 35."
                    format: int32
                    maximum: 36500.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  endpoint:
                    description: "URL of an S3-compatible server. Default: Amazon S3."
                    maxLength: 1024
                    nullable: true
                    pattern: ^https?://[^@?#]+$
                    type: string
                  region:
                    description: "Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`."
                    nullable: true
                    pattern: ^[A-Za-z0-9_-]{1,63}$
                    type: string
                  secret:
                    description: |-
                      Name of a Secret with `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Kubernetes only. Default: workload identity, and for a
                      local cluster the environment.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  store:
                    description: |-
                      `s3://BUCKET/PREFIX`, `file:///FOLDER` (local clusters only), `cells` for Reed-Solomon pieces on the volumes of other cells, or
                      `none`. Backups do not copy a folder or a bucket, so it must be as durable as they are. While it has segments, it can only be
                      replaced by a complete copy. Required.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: coldStorage.store must be s3://BUCKET/PREFIX, cells or none
                  rule: >-
                    has(self.store) && (self.store in ['cells', 'none'] ||
                    self.store.startsWith('s3://'))
              deletionProtection:
                description: |-
                  Makes the API server reject deletion of this ChatCluster, its PVCs, its keys, its cluster-state ConfigMap and its
                  namespace. Requires the admission policies that the Helm chart installs. Kubernetes only. Default: false.
                nullable: true
                type: boolean
              files:
                description: "Attachments. Changing it starts a rolling update. Default: on in a local cluster, and off on Kubernetes."
                nullable: true
                properties:
                  s3:
                    description: |-
                      The S3 bucket that holds the files. With backups on, deletions from it wait for `backup.keepDays`. Files are not
                      copied when it changes. Default:
                      the data directory of a local cluster, and no attachments on Kubernetes.
                    nullable: true
                    properties:
                      allowHttp:
                        description: "Permits an http `endpoint` with any host. Default: false."
                        nullable: true
                        type: boolean
                      bucket:
                        description: Name of an existing bucket. Required.
                        nullable: true
                        pattern: ^[A-Za-z0-9_-][A-Za-z0-9._-]{2,62}$
                        type: string
                      credentials:
                        description: |-
                          Location of a JSON object with `accessKeyId` and `secretAccessKey`. Replicas and gateways reload it without a restart.
                          Default: the `AWS_*` variables, as workload identity sets them.
                        nullable: true
                        properties:
                          file:
                            description: >-
                              Path of a file with the credentials. Local clusters only; rejected on
                              Kubernetes.
                            nullable: true
                            type: string
                          secret:
                            description: |-
                              Name of a Secret with the credentials under the key `s3.json`, or under `AWS_ACCESS_KEY_ID` and
                              `AWS_SECRET_ACCESS_KEY` as for `backup.secret`. Kubernetes only.
                            maxLength: 253
                            nullable: true
                            pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: set credentials.secret; credentials.file is for local clusters only
                          rule: has(self.secret) && !has(self.file)
                      endpoint:
                        description: "URL of an S3-compatible server: https, or http to loopback. Default: Amazon S3."
                        maxLength: 1024
                        nullable: true
                        pattern: ^https?://[^?#@$ ]+$
                        type: string
                      prefix:
                        description: "Prefix of the object names. Clusters that share a bucket need different prefixes. Default: `files`."
                        maxLength: 240
                        nullable: true
                        pattern: ^[A-Za-z0-9._/-]*$
                        type: string
                      redirect:
                        description: |-
                          Answers a download with a redirect to a presigned S3 URL, so that the bytes bypass the cluster. Clients must be
                          able to reach the endpoint. Default: false.
                        nullable: true
                        type: boolean
                      region:
                        description: "Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`."
                        nullable: true
                        pattern: ^[A-Za-z0-9_-]{1,63}$
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: files.s3 needs a bucket
                      rule: has(self.bucket)
                    - message: "http would send files unencrypted; use https or a loopback address, or set allowHttp: true beside the endpoint"
                      rule: "!has(self.endpoint) || self.endpoint.startsWith('https://') || (has(self.allowHttp) && self.allowHttp) || self.endpoint.matches(r'^http://(localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\])(:[0-9]+)?(/|$)')"
                  sizeMax:
                    description: "Maximum size of a file in bytes, at most 1073741824 (1 GiB). Default: 26214400 (25 MiB)."
                    format: int32
                    maximum: 1073741824.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
              gateway:
                description: |-
                  The Service that clients connect to, which has the cluster's name, and the gateways behind it. Kubernetes only,
                  except for `replicas`.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: "Annotations of the Service, for example to configure a cloud load balancer. Default: none."
                    nullable: true
                    type: object
                  appProtocol:
                    description: |-
                      Application protocol of the Service's port, for a service mesh or a Gateway, for example `http` or
                      `kubernetes.io/ws`. Default: none.
                    maxLength: 317
                    minLength: 1
                    nullable: true
                    type: string
                  drainRate:
                    description: |-
                      Clients per second that a terminating replica or gateway redirects to others. The pod's termination grace period is
                      `limits.connectionsMax` divided by this rate, plus 20 seconds. Default: 2000.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  externalTrafficPolicy:
                    description: |-
                      How nodes forward external clients. `Local` preserves the client's address, and `Cluster` also uses nodes without a
                      replica. Requires `type: NodePort` or `LoadBalancer`. Default: `Local` if `limits.addressRate` is set, otherwise
                      `Cluster`.
                    enum:
                    - Cluster
                    - Local
                    - null
                    nullable: true
                    type: string
                  httpRoute:
                    description: |-
                      A Gateway API HTTPRoute with the cluster's name that routes to the Service. Requires the Gateway API CRDs.
                      Default: none.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: "Annotations of the HTTPRoute. Default: none."
                        nullable: true
                        type: object
                      hostnames:
                        description: "Host names to serve, for example `[chat.example.com]`. Default: those of the Gateway's listeners."
                        items:
                          maxLength: 253
                          pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        maxItems: 16
                        nullable: true
                        type: array
                      parentRefs:
                        description: Gateways that the route attaches to. Required.
                        items:
                          description: A reference to a Gateway, as in the Gateway API.
                          properties:
                            group:
                              description: "API group of the parent. Default: `gateway.networking.k8s.io`."
                              maxLength: 253
                              nullable: true
                              type: string
                            kind:
                              description: "Kind of the parent. Default: `Gateway`."
                              maxLength: 63
                              minLength: 1
                              nullable: true
                              type: string
                            name:
                              description: Name of the Gateway. Required.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              description: "Namespace of the Gateway. Default: that of the ChatCluster."
                              maxLength: 63
                              minLength: 1
                              nullable: true
                              type: string
                            port:
                              description: "Port of the Gateway's listeners. Default: any port."
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            sectionName:
                              description: "Name of one listener of the Gateway. Default: all listeners that allow the route."
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 32
                        minItems: 1
                        type: array
                      requestTimeout:
                        description: |-
                          Request timeout of the route. Set `0s`, which disables it, if your Gateway would cut off polls and event
                          streams. Default: that of the Gateway.
                        nullable: true
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                    required:
                    - parentRefs
                    type: object
                  ingress:
                    description: "An Ingress with the cluster's name that routes to the Service. Default: none."
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: "Annotations of the Ingress, for example for cert-manager or the ingress controller. Default: none."
                        nullable: true
                        type: object
                      className:
                        description: "Name of the IngressClass. Default: the Kubernetes cluster's default IngressClass."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                      hosts:
                        description: "Host names to serve, for example `[chat.example.com]`. Default: any host."
                        items:
                          maxLength: 253
                          pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        maxItems: 16
                        nullable: true
                        type: array
                      tlsSecret:
                        description: "Name of the Secret with which the ingress controller terminates TLS for `hosts`. Default: no TLS."
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                  ipFamilies:
                    description: |-
                      IP families of the Service, the primary one first. Kubernetes does not let the primary family of an existing
                      Service change. Default: chosen by Kubernetes.
                    items:
                      description: A version of the Internet Protocol.
                      enum:
                      - IPv4
                      - IPv6
                      type: string
                    maxItems: 2
                    minItems: 1
                    nullable: true
                    type: array
                  ipFamilyPolicy:
                    description: "Whether the Service has both an IPv4 and an IPv6 address. Default: `SingleStack`."
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    - null
                    nullable: true
                    type: string
                  loadBalancerClass:
                    description: |-
                      Load balancer implementation. Requires `type: LoadBalancer`. Kubernetes does not let it change on an existing
                      load balancer. Default: that of the cloud provider.
                    maxLength: 317
                    minLength: 1
                    nullable: true
                    type: string
                  loadBalancerSourceRanges:
                    description: "CIDR ranges from which the load balancer accepts clients. Requires `type: LoadBalancer`. Default: any source."
                    items:
                      pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                      type: string
                    maxItems: 1000
                    nullable: true
                    type: array
                  port:
                    description: "Port of the Service. The pods listen on port 8080 in any case. Default: 8080."
                    format: int32
                    maximum: 65535.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  replicas:
                    description: |-
                      Number of gateways, from 0 to 1000: processes that hold client connections and have no vote and no volume. On
                      Kubernetes they are the Deployment `<cluster>-gateway`. The operator scales it only when this field changes, so a
                      HorizontalPodAutoscaler can scale it too. Default: 0, and the replicas hold the
                      connections.
                    format: int32
                    maximum: 1000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  resources:
                    description: |-
                      CPU and memory of each gateway's container, in the form of `spec.resources`. Changing it starts a rolling update of
                      the gateways only. Default: a request of `500m` CPU, and `1Gi` of memory.
                    nullable: true
                    properties:
                      cpu:
                        description: "CPU request, for example `2`, `0.5` or `500m`. Default: `500m`, or the CPU limit if that is lower."
                        maxLength: 32
                        minimum: 0.0
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                        x-kubernetes-preserve-unknown-fields: true
                      cpuLimit:
                        description: |-
                          CPU limit. Must be at least `cpu`. Set it only if a ResourceQuota requires a limit or a LimitRange would apply a
                          lower one. Default: no limit.
                        maxLength: 32
                        minimum: 0.0
                        pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                        x-kubernetes-preserve-unknown-fields: true
                      limits:
                        additionalProperties:
                          maxLength: 32
                          minimum: 0.0
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                          x-kubernetes-preserve-unknown-fields: true
                        description: |-
                          Limits as in a container. They take precedence over `cpuLimit` and `memory`. A replica sizes its buffers by its
                          memory limit, so there always is one. Default: those fields, and at least the memory request.
                        maxProperties: 16
                        nullable: true
                        type: object
                      memory:
                        description: "Memory request and limit, for example `1.5Gi` or `2G`. Default: `1Gi`."
                        maxLength: 32
                        minimum: 1048576.0
                        nullable: true
                        pattern: >-
                          ^\+?(0*[1-9][0-9]*(\.[0-9]*)?|0*\.0*[1-9][0-9]*)([KMGTPE]i|[kMGTPE]|[eE]\+?[0-9]{1,2})?$
                        x-kubernetes-int-or-string: true
                      requests:
                        additionalProperties:
                          maxLength: 32
                          minimum: 0.0
                          pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                          x-kubernetes-preserve-unknown-fields: true
                        description: |-
                          Requests as in a container, for example `{cpu: 2, memory: 1.5Gi}`. They take precedence over `cpu` and `memory`.
                          Default: those fields. If only `limits.memory` is set, it is also the request.
                        maxProperties: 16
                        nullable: true
                        type: object
                    type: object
                  tlsSecret:
                    description: |-
                      Name of a Secret of type `kubernetes.io/tls`. If set, clients connect with TLS (`wss://`). A renewed certificate
                      is loaded without a restart. Default: no TLS, for use behind a proxy that terminates TLS.
                    nullable: true
                    type: string
                  type:
                    description: "Type of the Service: `ClusterIP`, `NodePort` or `LoadBalancer`. Default: `ClusterIP`."
                    enum:
                    - NodePort
                    - LoadBalancer
                    - ClusterIP
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "loadBalancerClass and loadBalancerSourceRanges require type: LoadBalancer"
                  rule: "!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges)) || (has(self.type) && self.type == 'LoadBalancer')"
                - message: "externalTrafficPolicy requires type: NodePort or LoadBalancer"
                  rule: "!has(self.externalTrafficPolicy) || (has(self.type) && self.type != 'ClusterIP')"
                - message: "two ipFamilies must differ, and require ipFamilyPolicy: PreferDualStack or RequireDualStack"
                  rule: "!has(self.ipFamilies) || size(self.ipFamilies) < 2 || (self.ipFamilies[0] != self.ipFamilies[1] && has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack')"
              hibernate:
                description: |-
                  Stops all pods and keeps the data. The operator first waits for range moves and restores that are under way.
                  Kubernetes only. Default: false.
                nullable: true
                type: boolean
              http:
                description: Settings of the client port for reverse proxies and load balancers.
                nullable: true
                properties:
                  idleTimeoutS:
                    description: |-
                      Seconds for which an HTTP connection stays open between requests. Set it above the time for which your proxy
                      keeps idle connections. Idle connections are closed earlier if new ones need the room. Default: 620.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  pathPrefix:
                    description: |-
                      A path under which the page and the protocol are also served, for example `/chat`. Only needed for a proxy that
                      does not strip the prefix. Default: none.
                    maxLength: 200
                    nullable: true
                    pattern: ^(/[A-Za-z0-9._~-]+)*/?$
                    type: string
                  proxyProtocol:
                    description: |-
                      Accepts a PROXY protocol header (version 1 or 2) on connections from `trustedProxies`, before TLS.
                      Default: false.
                    nullable: true
                    type: boolean
                  trustedProxies:
                    description: |-
                      IP addresses or CIDR ranges of your proxies, for example `[10.0.0.0/8]`. Their `X-Forwarded-For` header
                      determines the client address that `limits.addressRate` counts. Default: none.
                    items:
                      pattern: ^[0-9A-Fa-f.:]+(/[0-9]{1,3})?$
                      type: string
                    maxItems: 1000
                    nullable: true
                    type: array
                type: object
              image:
                description: |-
                  Container image of the replicas. Changing it starts a rolling update. Kubernetes only. Default: the operator's
                  `--cell-image`.
                nullable: true
                type: string
              imagePullSecrets:
                description: "Names of Secrets with credentials for pulling the image. Kubernetes only. Default: none."
                items:
                  type: string
                maxItems: 16
                nullable: true
                type: array
              keyRotation:
                description: Rotation of the token key and the peer token. Changing it restarts no replica.
                nullable: true
                properties:
                  overlapS:
                    description: |-
                      Seconds for which a replaced value stays valid after all replicas have accepted the new one, at most a year. A
                      change also applies to a rotation in progress. Default: 3600.
                    format: int32
                    maximum: 31622400.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              limits:
                description: Connection limits and rate limits.
                nullable: true
                properties:
                  addressRate:
                    description: |-
                      Maximum new connections per second from one IP address, per replica. Bursts of ten times this number are
                      allowed. Behind a proxy, also set `http.trustedProxies`.
                      If set, a NodePort or LoadBalancer Service gets
                      `externalTrafficPolicy: Local`. Default: unlimited.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  connectionsMax:
                    description: "Maximum number of concurrent client connections per replica. Default: 50000."
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  conversationRate:
                    description: |-
                      Maximum messages per second in one conversation, across all replicas. Bursts of ten times this number are
                      allowed. Default: unlimited.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  moveRateMb:
                    description: |-
                      Rate at which a cell copies a range to another cell, in megabytes per second. Default: 10, reduced while the
                      target cell is busy.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  userConnectionsMax:
                    description: "Maximum number of concurrent connections per user, across all replicas. Default: 64."
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  userDailyMb:
                    description: |-
                      Maximum megabytes of messages and files that one user may send per day (UTC) to the conversations of one cell. A
                      message counts once for each mailbox that stores it, and a file once, when it is reserved. Default: unlimited.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  userRate:
                    description: |-
                      Maximum commands per second from one user, per replica. Bursts of ten times this number are allowed.
                      Default: unlimited.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
              logLevel:
                description: |-
                  Log level of the replicas: `error`, `warn`, `info`, `debug` or `trace`. Libraries log at `info` at most. Changing it
                  starts a rolling update. Default: `info`.
                enum:
                - error
                - warn
                - info
                - debug
                - trace
                - null
                nullable: true
                type: string
              mutualTls:
                description: |-
                  Mutual TLS between the replicas, and from the operator and `kubectl chat`. Kubernetes only. Default: on for new
                  clusters.
                nullable: true
                properties:
                  enabled:
                    description: |-
                      Switches mutual TLS on or off, without a restart. Default: true for a new cluster or if `secret` is set.
                      Otherwise an existing cluster stays as it is, also when this field is removed.
                    nullable: true
                    type: boolean
                  secret:
                    description: |-
                      Name of a Secret with `tls.crt`, `tls.key` and `ca.crt`, as cert-manager writes it. The certificate needs the
                      DNS name `peers.<cluster>.<namespace>.svc`, and must allow both server and client authentication. Default: the
                      operator creates a CA and issues the certificate.
                    maxLength: 253
                    nullable: true
                    pattern: ^[a-z0-9][a-z0-9.-]*$
                    type: string
                type: object
              networkPolicy:
                description: >-
                  The NetworkPolicy of the replicas' pods. It has the cluster's name. Kubernetes
                  only.
                nullable: true
                properties:
                  apiFrom:
                    description: |-
                      Sources that may connect to the server API, if `api.enabled` is true. Default: all pods in the ChatCluster's
                      namespace.
                    items:
                      description: "A source or destination: pods, namespaces, pods in namespaces, or an IP range."
                      properties:
                        ipBlock:
                          description: Selects an IP range. It cannot be combined with the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The range in CIDR notation, for example `10.0.0.0/8`.
                              pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                              type: string
                            except:
                              description: Ranges within `cidr` to exclude.
                              items:
                                pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                type: string
                              maxItems: 256
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Selects namespaces by label. Default: the ChatCluster's namespace."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Selects pods by label. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 32
                    minItems: 1
                    nullable: true
                    type: array
                  clientsFrom:
                    description: "Sources that may connect to the client port. Default: any source."
                    items:
                      description: "A source or destination: pods, namespaces, pods in namespaces, or an IP range."
                      properties:
                        ipBlock:
                          description: Selects an IP range. It cannot be combined with the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The range in CIDR notation, for example `10.0.0.0/8`.
                              pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                              type: string
                            except:
                              description: Ranges within `cidr` to exclude.
                              items:
                                pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                type: string
                              maxItems: 256
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Selects namespaces by label. Default: the ChatCluster's namespace."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Selects pods by label. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 32
                    minItems: 1
                    nullable: true
                    type: array
                  enabled:
                    description: "If false, the operator deletes its NetworkPolicy and ignores the other fields. Default: true."
                    nullable: true
                    type: boolean
                  extraEgress:
                    description: |-
                      If set, even to an empty list, the policy also restricts egress: to the cluster's replicas, to DNS on port 53,
                      and to what these rules allow. Default: the policy does not cover egress.
                    items:
                      description: An egress rule of a NetworkPolicy.
                      properties:
                        ports:
                          description: "Allowed ports. Default: all ports."
                          items:
                            description: A port or a range of ports.
                            properties:
                              endPort:
                                description: Last port of a range that begins at `port`.
                                format: int32
                                maximum: 65535.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                              port:
                                description: "Number or name of the port. Default: all ports."
                                nullable: true
                                x-kubernetes-int-or-string: true
                              protocol:
                                description: "One of `TCP`, `UDP` and `SCTP`. Default: `TCP`."
                                nullable: true
                                pattern: ^(TCP|UDP|SCTP)$
                                type: string
                            type: object
                          maxItems: 32
                          nullable: true
                          type: array
                        to:
                          description: "Allowed destinations. Default: any destination."
                          items:
                            description: "A source or destination: pods, namespaces, pods in namespaces, or an IP range."
                            properties:
                              ipBlock:
                                description: Selects an IP range. It cannot be combined with the selectors.
                                nullable: true
                                properties:
                                  cidr:
                                    description: The range in CIDR notation, for example `10.0.0.0/8`.
                                    pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                    type: string
                                  except:
                                    description: Ranges within `cidr` to exclude.
                                    items:
                                      pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - cidr
                                type: object
                              namespaceSelector:
                                description: "Selects namespaces by label. Default: the ChatCluster's namespace."
                                nullable: true
                                properties:
                                  matchExpressions:
                                    description: Requirements that must all hold.
                                    items:
                                      description: A requirement on one label.
                                      properties:
                                        key:
                                          description: Key of the label.
                                          type: string
                                        operator:
                                          description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                          pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            type: string
                                          maxItems: 256
                                          nullable: true
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    nullable: true
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: Labels that must have these values.
                                    nullable: true
                                    type: object
                                type: object
                              podSelector:
                                description: "Selects pods by label. Default: all pods of the selected namespaces."
                                nullable: true
                                properties:
                                  matchExpressions:
                                    description: Requirements that must all hold.
                                    items:
                                      description: A requirement on one label.
                                      properties:
                                        key:
                                          description: Key of the label.
                                          type: string
                                        operator:
                                          description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                          pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            type: string
                                          maxItems: 256
                                          nullable: true
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    nullable: true
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: Labels that must have these values.
                                    nullable: true
                                    type: object
                                type: object
                            type: object
                          maxItems: 32
                          nullable: true
                          type: array
                      type: object
                    maxItems: 32
                    nullable: true
                    type: array
                  extraIngress:
                    description: "Further ingress rules, for example for the port of a sidecar. Default: none."
                    items:
                      description: An ingress rule of a NetworkPolicy.
                      properties:
                        from:
                          description: "Allowed sources. Default: any source."
                          items:
                            description: "A source or destination: pods, namespaces, pods in namespaces, or an IP range."
                            properties:
                              ipBlock:
                                description: Selects an IP range. It cannot be combined with the selectors.
                                nullable: true
                                properties:
                                  cidr:
                                    description: The range in CIDR notation, for example `10.0.0.0/8`.
                                    pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                    type: string
                                  except:
                                    description: Ranges within `cidr` to exclude.
                                    items:
                                      pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - cidr
                                type: object
                              namespaceSelector:
                                description: "Selects namespaces by label. Default: the ChatCluster's namespace."
                                nullable: true
                                properties:
                                  matchExpressions:
                                    description: Requirements that must all hold.
                                    items:
                                      description: A requirement on one label.
                                      properties:
                                        key:
                                          description: Key of the label.
                                          type: string
                                        operator:
                                          description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                          pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            type: string
                                          maxItems: 256
                                          nullable: true
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    nullable: true
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: Labels that must have these values.
                                    nullable: true
                                    type: object
                                type: object
                              podSelector:
                                description: "Selects pods by label. Default: all pods of the selected namespaces."
                                nullable: true
                                properties:
                                  matchExpressions:
                                    description: Requirements that must all hold.
                                    items:
                                      description: A requirement on one label.
                                      properties:
                                        key:
                                          description: Key of the label.
                                          type: string
                                        operator:
                                          description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                          pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                          type: string
                                        values:
                                          description: Values for `In` and `NotIn`.
                                          items:
                                            type: string
                                          maxItems: 256
                                          nullable: true
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 32
                                    nullable: true
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      type: string
                                    description: Labels that must have these values.
                                    nullable: true
                                    type: object
                                type: object
                            type: object
                          maxItems: 32
                          nullable: true
                          type: array
                        ports:
                          description: "Allowed ports. Default: all ports."
                          items:
                            description: A port or a range of ports.
                            properties:
                              endPort:
                                description: Last port of a range that begins at `port`.
                                format: int32
                                maximum: 65535.0
                                minimum: 1.0
                                nullable: true
                                type: integer
                              port:
                                description: "Number or name of the port. Default: all ports."
                                nullable: true
                                x-kubernetes-int-or-string: true
                              protocol:
                                description: "One of `TCP`, `UDP` and `SCTP`. Default: `TCP`."
                                nullable: true
                                pattern: ^(TCP|UDP|SCTP)$
                                type: string
                            type: object
                          maxItems: 32
                          nullable: true
                          type: array
                      type: object
                    maxItems: 32
                    nullable: true
                    type: array
                  metricsFrom:
                    description: "Sources that may connect to the metrics port. Default: any source."
                    items:
                      description: "A source or destination: pods, namespaces, pods in namespaces, or an IP range."
                      properties:
                        ipBlock:
                          description: Selects an IP range. It cannot be combined with the selectors.
                          nullable: true
                          properties:
                            cidr:
                              description: The range in CIDR notation, for example `10.0.0.0/8`.
                              pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                              type: string
                            except:
                              description: Ranges within `cidr` to exclude.
                              items:
                                pattern: ^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$
                                type: string
                              maxItems: 256
                              nullable: true
                              type: array
                          required:
                          - cidr
                          type: object
                        namespaceSelector:
                          description: "Selects namespaces by label. Default: the ChatCluster's namespace."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                        podSelector:
                          description: "Selects pods by label. Default: all pods of the selected namespaces."
                          nullable: true
                          properties:
                            matchExpressions:
                              description: Requirements that must all hold.
                              items:
                                description: A requirement on one label.
                                properties:
                                  key:
                                    description: Key of the label.
                                    type: string
                                  operator:
                                    description: One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
                                    pattern: ^(In|NotIn|Exists|DoesNotExist)$
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      type: string
                                    maxItems: 256
                                    nullable: true
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              nullable: true
                              type: array
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: Labels that must have these values.
                              nullable: true
                              type: object
                          type: object
                      type: object
                    maxItems: 32
                    minItems: 1
                    nullable: true
                    type: array
                type: object
              offline:
                description: |-
                  Cells to drain, for example `[c1]`. An offline cell moves its ranges to other cells and receives no new ones,
                  but keeps running and counts towards `cells`. It accepts ranges again when it is removed from this list.
                  Default: none.
                items:
                  pattern: ^c[0-9]{1,9}$
                  type: string
                maxItems: 1000
                nullable: true
                type: array
              origins:
                description: |-
                  Web origins from which browsers may connect, for example `[https://chat.example]`, `https://*.chat.example` for
                  all subdomains, or `capacitor://localhost` for a hybrid app. Clients that are not browsers are not affected.
                  Default: any origin.
                items:
                  pattern: ^[A-Za-z][A-Za-z0-9+.-]*://(\*\.)?[A-Za-z0-9._:\[\]-]+$
                  type: string
                maxItems: 100
                nullable: true
                type: array
              paused:
                description: "Suspends reconciliation. Status is still updated. Kubernetes only. Default: false."
                nullable: true
                type: boolean
              permissions:
                description: "What clients may do without the application's backend. Changing it starts a rolling update. Default: everything."
                nullable: true
                properties:
                  addMembers:
                    description: "If false, clients cannot add members to groups. Default: true."
                    nullable: true
                    type: boolean
                  createGroups:
                    description: "If false, clients cannot create groups. Default: true."
                    nullable: true
                    type: boolean
                  startDirect:
                    description: "If false, a client can write to a user only if their direct conversation exists. Default: true."
                    nullable: true
                    type: boolean
                type: object
              placement:
                description: Scheduling constraints for the replicas' pods. Kubernetes only.
                nullable: true
                properties:
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: "Labels that a node must have to run the pods. Default: none."
                    nullable: true
                    type: object
                  spread:
                    description: |-
                      How strictly the replicas of a cell are spread over nodes. With `Preferred`, the scheduler places them on separate
                      nodes and evenly over zones where capacity allows. With `Required`, a replica stays pending rather than share a node
                      with another replica of its cell; spreading over zones remains a preference. Default: `Preferred`.
                    enum:
                    - Preferred
                    - Required
                    nullable: true
                    type: string
                  tolerations:
                    description: "Tolerations of the pods. Default: none."
                    items:
                      description: A Kubernetes toleration.
                      properties:
                        effect:
                          description: "Taint effect to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`. Default: all effects."
                          nullable: true
                          pattern: ^(NoSchedule|PreferNoSchedule|NoExecute)$
                          type: string
                        key:
                          description: >-
                            Taint key to tolerate. If unset, with the operator `Exists`, all taints are
                            tolerated.
                          nullable: true
                          type: string
                        operator:
                          description: "How the taint's value is matched: `Equal` or `Exists`. Default: `Equal`."
                          nullable: true
                          pattern: ^(Equal|Exists)$
                          type: string
                        tolerationSeconds:
                          description: "Time in seconds for which a pod stays on a node with a matching `NoExecute` taint. Default: indefinitely."
                          format: int64
                          nullable: true
                          type: integer
                        value:
                          description: "Taint value to match with the operator `Equal`. Default: empty."
                          nullable: true
                          type: string
                      type: object
                    maxItems: 16
                    nullable: true
                    type: array
                  zones:
                    description: |-
                      Zones in which pods may run, as values of the node label `topology.kubernetes.io/zone`. A replica stays in the
                      zone of its volume, so do not remove a zone that holds one. Default: any zone.
                    items:
                      type: string
                    maxItems: 16
                    nullable: true
                    type: array
                type: object
              podTemplate:
                description: |-
                  A partial pod template that is merged over the operator's as a strategic merge patch, for labels, annotations,
                  `priorityClassName`, affinity, variables, sidecars, volumes and security contexts. The replica's container is
                  named `cell`. An unknown field, or a change that would break a cell, is refused. Changing it starts a rolling
                  update. Kubernetes only. Default: none.
                nullable: true
                properties:
                  metadata:
                    description: Labels and annotations of the pods.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the pods. The prefix `chatcells.dev/` is reserved.
                        maxProperties: 256
                        type: object
                        x-kubernetes-validations:
                        - message: the prefix chatcells.dev/ is reserved for the operator
                          rule: self.all(key, !key.startsWith('chatcells.dev/'))
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels of the pods. The prefix `chatcells.dev/` is reserved.
                        maxProperties: 256
                        type: object
                        x-kubernetes-validations:
                        - message: the prefix chatcells.dev/ is reserved for the operator
                          rule: self.all(key, !key.startsWith('chatcells.dev/'))
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  spec:
                    description: Any fields of a PodSpec, including those that are not listed here.
                    properties:
                      containers:
                        description: >-
                          The entry named `cell` changes the replica's container. Every other entry adds
                          a sidecar.
                        items:
                          properties:
                            args:
                              description: Arguments of a sidecar.
                              items:
                                type: string
                              type: array
                            command:
                              description: Command of a sidecar.
                              items:
                                type: string
                              type: array
                            image:
                              description: Image of a sidecar.
                              type: string
                            name:
                              description: Name of the container.
                              maxLength: 63
                              type: string
                          required:
                          - name
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                          x-kubernetes-validations:
                          - message: image of the container cell cannot be set; use spec.image
                            rule: self.name != 'cell' || !has(self.image)
                          - message: command of the container cell cannot be set; the operator starts the replica
                            rule: self.name != 'cell' || !has(self.command)
                          - message: args of the container cell cannot be set; use the fields of the spec, or env
                            rule: self.name != 'cell' || !has(self.args)
                        maxItems: 32
                        type: array
                      hostNetwork:
                        description: Refused, because each replica needs its own address.
                        type: boolean
                      hostname:
                        description: Refused, because replicas find each other by name.
                        type: string
                      subdomain:
                        description: Refused, because replicas find each other by name.
                        type: string
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    x-kubernetes-validations:
                    - message: hostNetwork cannot be set, because each replica needs its own address
                      rule: "!has(self.hostNetwork) || !self.hostNetwork"
                    - message: hostname cannot be set, because replicas find each other by name
                      rule: "!has(self.hostname)"
                    - message: subdomain cannot be set, because replicas find each other by name
                      rule: "!has(self.subdomain)"
                type: object
                x-kubernetes-preserve-unknown-fields: true
              push:
                description: |-
                  Push notifications for users who are offline, through FCM, APNs, Web Push, Amazon SNS, Azure Notification Hubs,
                  OneSignal or a webhook. Replicas read the provider settings at startup. Default: disabled.
                nullable: true
                properties:
                  file:
                    description: |-
                      Path of a JSON file with the push provider settings. Local clusters only; rejected on Kubernetes.
                      Default: unset.
                    nullable: true
                    type: string
                  secret:
                    description: "Name of a Secret with the push provider settings under the key `push.json`. Kubernetes only. Default: unset."
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "push.file is for local clusters only: use push.secret"
                  rule: "!has(self.file)"
              replaceAfterS:
                description: |-
                  Time in seconds (10 to 1000000) after which a replica on an unreachable node is re-created on an empty volume.
                  It counts from the deletion timestamp of the pod that is stuck terminating. The replacement waits until a
                  majority of the cell is serving. Kubernetes only. Default: 600.
                format: int32
                maximum: 1000000.0
                minimum: 10.0
                nullable: true
                type: integer
              replicaLookup:
                description: |-
                  How the operator resolves a replica's DNS name. `PodStatus` takes the address from the pod, which is never stale.
                  `DNS` asks the resolver, for networks in which the operator cannot use pod addresses; a restarted replica is then
                  noticed only when DNS caches expire. Kubernetes only. Default: `PodStatus`.
                enum:
                - PodStatus
                - DNS
                - null
                nullable: true
                type: string
              replicas:
                description: |-
                  Number of replicas in each cell: 1, 3 or 5. A cell tolerates the loss of 0, 1 or 2 replicas respectively.
                  Default: 3.
                format: int32
                nullable: true
                type: integer
                x-kubernetes-validations:
                - message: expected 1, 3 or 5 replicas, because a quorum is a majority of them
                  rule: self in [1, 3, 5]
              resources:
                description: CPU and memory of each replica's container. Kubernetes only.
                nullable: true
                properties:
                  cpu:
                    description: "CPU request, for example `2`, `0.5` or `500m`. Default: `500m`, or the CPU limit if that is lower."
                    maxLength: 32
                    minimum: 0.0
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                    x-kubernetes-preserve-unknown-fields: true
                  cpuLimit:
                    description: |-
                      CPU limit. Must be at least `cpu`. Set it only if a ResourceQuota requires a limit or a LimitRange would apply a
                      lower one. Default: no limit.
                    maxLength: 32
                    minimum: 0.0
                    pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                    x-kubernetes-preserve-unknown-fields: true
                  limits:
                    additionalProperties:
                      maxLength: 32
                      minimum: 0.0
                      pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-preserve-unknown-fields: true
                    description: |-
                      Limits as in a container. They take precedence over `cpuLimit` and `memory`. A replica sizes its buffers by its
                      memory limit, so there always is one. Default: those fields, and at least the memory request.
                    maxProperties: 16
                    nullable: true
                    type: object
                  memory:
                    description: "Memory request and limit, for example `1.5Gi` or `2G`. Default: `1Gi`."
                    maxLength: 32
                    minimum: 1048576.0
                    nullable: true
                    pattern: >-
                      ^\+?(0*[1-9][0-9]*(\.[0-9]*)?|0*\.0*[1-9][0-9]*)([KMGTPE]i|[kMGTPE]|[eE]\+?[0-9]{1,2})?$
                    x-kubernetes-int-or-string: true
                  requests:
                    additionalProperties:
                      maxLength: 32
                      minimum: 0.0
                      pattern: ^\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-preserve-unknown-fields: true
                    description: |-
                      Requests as in a container, for example `{cpu: 2, memory: 1.5Gi}`. They take precedence over `cpu` and `memory`.
                      Default: those fields. If only `limits.memory` is set, it is also the request.
                    maxProperties: 16
                    nullable: true
                    type: object
                type: object
              restore:
                description: |-
                  Creates the cluster from a backup, with its cells, API keys and attachments. Application settings that this spec
                  omits, such as `permissions` and `retention`, are added from the backup. A cluster that has other data is blocked
                  until the field is removed. Default: an empty cluster.
                nullable: true
                properties:
                  at:
                    description: "The time to restore to, in RFC 3339, for example `2027-01-04T12:00:00Z`. Default: everything that is stored."
                    format: date-time
                    maxLength: 64
                    nullable: true
                    type: string
                  endpoint:
                    description: "URL of an S3-compatible server. Default: Amazon S3."
                    maxLength: 1024
                    nullable: true
                    pattern: ^https?://[^@?#]+$
                    type: string
                  keyFile:
                    description: >-
                      Path of a file with the backup's key. Local clusters only; rejected on
                      Kubernetes.
                    maxLength: 4096
                    nullable: true
                    type: string
                  region:
                    description: "Region of the bucket. Default: the variable `AWS_REGION`, or `us-east-1`."
                    nullable: true
                    pattern: ^[A-Za-z0-9_-]{1,63}$
                    type: string
                  secret:
                    description: >-
                      Name of a Secret with the backup's key and credentials, as for `backup.secret`.
                      Kubernetes only. Required.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  store:
                    description: |-
                      The store to read: `s3://BUCKET/PREFIX`, or `file:///FOLDER` for a local cluster. If it is also
                      `backup.store`, this cluster takes over the store and the attachments from the lost one. Otherwise it is never
                      written. Required.
                    maxLength: 1024
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: restore.store must be s3://BUCKET/PREFIX
                  rule: has(self.store) && self.store.startsWith('s3://')
                - message: "restore.keyFile is for local clusters only: use restore.secret"
                  rule: "!has(self.keyFile)"
                - message: "restore.secret is required: a Secret with the key backup.key"
                  rule: has(self.secret)
              retention:
                description: Message retention. Older messages are permanently deleted in the background.
                nullable: true
                properties:
                  directDays:
                    description: "Retention of direct messages, in days. Minimum: 40. Default: 1826 (five years)."
                    format: int32
                    minimum: 40.0
                    nullable: true
                    type: integer
                  groupDays:
                    description: "Retention of group messages, in days. Minimum: 40. Default: 1826 (five years)."
                    format: int32
                    minimum: 40.0
                    nullable: true
                    type: integer
                type: object
              serviceAccount:
                description: >-
                  The ServiceAccount of the replicas' pods, which is named `<cluster>-replicas`.
                  Kubernetes only.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: |-
                      Annotations of the ServiceAccount, for example `eks.amazonaws.com/role-arn` to reach the backup store without
                      access keys. Changing them starts a rolling update, because a pod gets its identity when it is created.
                      Default: none.
                    nullable: true
                    type: object
                type: object
              storage:
                description: Persistent volume of each replica. Kubernetes only.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: |-
                      Annotations of the PVCs. Changes also reach existing PVCs, and restart no pod. The prefix `chatcells.dev/` is
                      reserved. Default: none.
                    maxProperties: 256
                    nullable: true
                    type: object
                  class:
                    description: "Name of the StorageClass. Immutable. Default: the Kubernetes cluster's default StorageClass."
                    nullable: true
                    type: string
                  size:
                    description: |-
                      Size of each volume, for example `50Gi` or `100G`. It can be increased if the StorageClass allows volume
                      expansion; volumes never shrink. Default: `10Gi`.
                    maxLength: 32
                    minimum: 1048576.0
                    nullable: true
                    pattern: >-
                      ^\+?(0*[1-9][0-9]*(\.[0-9]*)?|0*\.0*[1-9][0-9]*)([KMGTPE]i|[kMGTPE]|[eE]\+?[0-9]{1,2})?$
                    x-kubernetes-int-or-string: true
                  sizeMax:
                    description: |-
                      Upper limit for automatic volume expansion. When a volume is 75% full, all volumes of its cell grow to twice the
                      used space, up to this limit. A value of `size` or less disables automatic expansion.
                      Default: ten times `size`.
                    maxLength: 32
                    minimum: 1048576.0
                    nullable: true
                    pattern: >-
                      ^\+?(0*[1-9][0-9]*(\.[0-9]*)?|0*\.0*[1-9][0-9]*)([KMGTPE]i|[kMGTPE]|[eE]\+?[0-9]{1,2})?$
                    x-kubernetes-int-or-string: true
                  whenDeleted:
                    description: |-
                      What happens to the PVCs, the keys Secret and the cluster-state ConfigMap when the ChatCluster is deleted. `Retain`
                      keeps them, and a new ChatCluster of the same name reuses them. `Delete` deletes them, including all messages.
                      Default: `Retain`.
                    enum:
                    - Retain
                    - Delete
                    nullable: true
                    type: string
                  whenScaled:
                    description: |-
                      What happens to the PVCs of a cell that was drained and decommissioned. `Delete` deletes them. `Retain` labels them
                      `chatcells.dev/retained` and keeps them until you delete them; no cell uses them again. `Retain` requires
                      `whenDeleted: Retain`. Default: `Delete`.
                    enum:
                    - Retain
                    - Delete
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "whenScaled: Retain needs whenDeleted: Retain"
                  rule: "!(has(self.whenScaled) && self.whenScaled == 'Retain' && has(self.whenDeleted) && self.whenDeleted == 'Delete')"
              subscriptions:
                description: |-
                  Up to 8 receivers of the events of all conversations, by webhook or by pull. Removing one discards its backlog.
                  Changing the list starts a rolling update. Default: none.
                items:
                  description: A receiver of the events of all conversations.
                  properties:
                    allowHttp:
                      description: "Permits an http `url` with any host. Default: false."
                      nullable: true
                      type: boolean
                    name:
                      description: >-
                        Unique name of 1 to 32 lower-case letters, digits and hyphens. Renaming a
                        subscription discards its backlog.
                      maxLength: 32
                      pattern: ^[a-z0-9-]{1,32}$
                      type: string
                    signing:
                      description: |-
                        Location of the one or two `whsec_` secrets, one per line, with which requests are signed. Replicas reload them
                        without a restart. Required with `url`.
                      nullable: true
                      properties:
                        file:
                          description: Path of a file with the secrets. Local clusters only; rejected on Kubernetes.
                          nullable: true
                          type: string
                        secret:
                          description: Name of a Secret with the secrets under the key `signing.key`. Kubernetes only.
                          maxLength: 253
                          nullable: true
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: set signing.secret; signing.file is for local clusters only
                        rule: has(self.secret) && !has(self.file)
                    types:
                      description: "Event types to deliver, for example `[message.created]`. Default: all types."
                      items:
                        enum:
                        - message.created
                        - message.updated
                        - message.reported
                        - reaction.changed
                        - pin.changed
                        - group.created
                        - group.updated
                        - group.deleted
                        - member.changed
                        - timer.changed
                        - conversation.trimmed
                        - conversation.updated
                        type: string
                      maxItems: 32
                      minItems: 1
                      nullable: true
                      type: array
                    url:
                      description: |-
                        Webhook address to which events are posted: https, or http to loopback. Requires `signing`. Default: the
                        backend pulls the events through the server API.
                      maxLength: 2000
                      nullable: true
                      pattern: ^https?://[^/?#@ ]+([/?][!-~]*)?$
                      type: string
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: a webhook needs both url and signing, and a pulled subscription has neither
                    rule: has(self.url) == has(self.signing)
                  - message: "http would send messages unencrypted; use https or a loopback address, or set allowHttp: true beside the url"
                    rule: "!has(self.url) || self.url.startsWith('https://') || (has(self.allowHttp) && self.allowHttp) || self.url.matches(r'^http://(localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\])(:[0-9]+)?([/?]|$)')"
                maxItems: 8
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              tokens:
                description: |-
                  Verification of the JSON Web Tokens that clients authenticate with. Default: HS256 tokens signed with
                  `token-key` from the Secret `<cluster>-keys`, which the operator generates.
                nullable: true
                properties:
                  audience:
                    description: |-
                      Required value of the `aud` claim. If a token has no `aud`, or only Keycloak's default `account`, its `azp` or
                      `client_id` claim must have this value instead. Required with a key set, unless `audiences` is set. `*` accepts the
                      tokens of every application. Default with the HS256 key: not checked.
                    nullable: true
                    type: string
                  audiences:
                    description: "Accepted audiences in addition to `audience`, at most 32. A token must be for one of them. Default: none."
                    items:
                      maxLength: 512
                      minLength: 1
                      type: string
                    maxItems: 32
                    nullable: true
                    type: array
                  discovery:
                    description: |-
                      Finds the identity provider's key set through OpenID Connect discovery, at
                      `<issuer>/.well-known/openid-configuration`. Requires `issuer`. Cannot be combined with `jwksUrl` or
                      `jwksConfigMap`. Default: false.
                    nullable: true
                    type: boolean
                  issuedAtBackdateS:
                    description: |-
                      Seconds by which the identity provider backdates the `iat` claim, at most 300. Set it to 300 for Microsoft
                      Entra, so that users can sign in right after a revocation. A token that is not backdated survives a revocation
                      within this time after it was issued. Default: 0.
                    format: int32
                    maximum: 300.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  issuer:
                    description: "Required value of the `iss` claim. Default: not checked."
                    nullable: true
                    type: string
                  jwksConfigMap:
                    description: |-
                      Name of a ConfigMap with a JSON Web Key Set under the key `jwks.json`. Changes take effect within about two
                      minutes. Cannot be combined with `jwksUrl`. Kubernetes only. Default: unset.
                    nullable: true
                    type: string
                  jwksUrl:
                    description: |-
                      URL of the identity provider's JSON Web Key Set (RSA, P-256, P-384 or Ed25519 keys), for example
                      `https://id.example/.well-known/jwks.json`. Replicas fetch it every five minutes, and when a token has an
                      unknown key ID. Cannot be combined with `jwksConfigMap`. Default: unset.
                    nullable: true
                    pattern: ^https?://.
                    type: string
                  keySecret:
                    description: |-
                      An existing Secret that holds the HS256 key, instead of the generated one. A change to the Secret or to this field
                      rotates the key without a restart. Cannot be combined with `discovery`, `jwksUrl` or `jwksConfigMap`. Kubernetes
                      only. Default: unset.
                    nullable: true
                    properties:
                      key:
                        description: |-
                          Entry that holds the key, as UTF-8 text of 32 to 4,096 bytes. Surrounding white space is ignored. Default:
                          `token-key`.
                        maxLength: 253
                        nullable: true
                        pattern: ^[-._a-zA-Z0-9]+$
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                    required:
                    - name
                    type: object
                  signIn:
                    description: |-
                      Whether a local cluster serves the development sign-in (`POST /v1/token`), which issues a token for any user
                      without credentials. It is never served on Kubernetes or with an identity provider. Default: true if the cluster
                      listens on a loopback address, and false otherwise.
                    nullable: true
                    type: boolean
                  userClaim:
                    description: |-
                      Name of the top-level claim that holds the user ID, for example `oid` for Microsoft Entra. Changing it gives
                      existing users new IDs. Default: `sub`.
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: set either jwksUrl or jwksConfigMap, not both
                  rule: "!(has(self.jwksUrl) && has(self.jwksConfigMap))"
                - message: discovery cannot be combined with jwksUrl or jwksConfigMap
                  rule: "!(has(self.discovery) && self.discovery) || !(has(self.jwksUrl) || has(self.jwksConfigMap))"
                - message: discovery requires issuer
                  rule: "!(has(self.discovery) && self.discovery) || has(self.issuer)"
                - message: keySecret cannot be combined with discovery, jwksUrl or jwksConfigMap
                  rule: "!has(self.keySecret) || !(has(self.jwksUrl) || has(self.jwksConfigMap) || (has(self.discovery) && self.discovery))"
                - message: >-
                    a key set also signs the tokens of other applications, so spec.tokens.audience
                    is required; "*" accepts every audience
                  rule: >-
                    has(self.audience) || (has(self.audiences) && size(self.audiences) > 0) ||
                    !(has(self.jwksUrl) || has(self.jwksConfigMap) || (has(self.discovery) &&
                    self.discovery))
              tracing:
                description: "OpenTelemetry traces of sampled commands. Changing it starts a rolling update. Default: off."
                nullable: true
                properties:
                  endpoint:
                    description: |-
                      Base URL of a collector that accepts OTLP over HTTP, for example `http://collector.monitoring:4318`. Replicas
                      append `/v1/traces`. Default: no traces.
                    maxLength: 2000
                    nullable: true
                    pattern: ^https?://[!-~]+$
                    type: string
                  sampleRatio:
                    description: "Share of commands that are traced, from 0 to 1. Default: 0.01."
                    format: double
                    maximum: 1.0
                    minimum: 0.0
                    nullable: true
                    type: number
                type: object
              updates:
                description: |-
                  Rolling update policy for changes to the image or pod settings. With `automatic`, the operator restarts outdated
                  replicas, one at a time in each cell. With `manual`, you delete the pods yourself, and the operator restarts
                  only replicas that are not running or that keep new replicas from joining. Default: `automatic`.
                enum:
                - automatic
                - manual
                nullable: true
                type: string
              upgrade:
                description: |-
                  Finalization of upgrades. After a rolling update to a new version, the cluster keeps its feature level: new
                  features are unavailable, and you can return to the previous image. Finalization raises the level and cannot be
                  undone.
                nullable: true
                properties:
                  finalize:
                    description: |-
                      When to raise the feature level. With `automatic`, the operator raises it once every replica has supported a
                      higher level for `finalizeAfterS` seconds; a local cluster does not wait. With `manual`, the level stays until
                      you set this field to `automatic`. A new cluster starts at the newest level with either value.
                      Default: `automatic`.
                    enum:
                    - automatic
                    - manual
                    nullable: true
                    type: string
                  finalizeAfterS:
                    description: |-
                      Time in seconds (0 to 1000000) for which every replica must support a higher feature level before an automatic
                      finalization. You can roll back during this time. Kubernetes only. Default: 600.
                    format: int32
                    maximum: 1000000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                type: object
              userIds:
                description: |-
                  Who chooses the user and group IDs of the replicas' pods. With `Fixed`, they are 65532. With `Platform`, the pods set
                  no `runAsUser`, `runAsGroup` or `fsGroup`, so that the platform can assign them, as OpenShift does. Kubernetes only.
                  Default: `Fixed`.
                enum:
                - Fixed
                - Platform
                nullable: true
                type: string
              windows:
                description: |-
                  Maintenance windows, in UTC. Rolling updates and automatic rebalancing run only inside them; failure recovery
                  and scaling run at any time. Default: no restriction.
                items:
                  description: A weekly maintenance window, in UTC.
                  properties:
                    days:
                      description: "Days on which the window opens, for example `[Sat, Sun]`. Default: every day."
                      items:
                        enum:
                        - Mon
                        - Tue
                        - Wed
                        - Thu
                        - Fri
                        - Sat
                        - Sun
                        type: string
                      maxItems: 7
                      nullable: true
                      type: array
                    fromHour:
                      description: Hour at which the window opens, from 0 to 23 (UTC).
                      format: int32
                      maximum: 23.0
                      minimum: 0.0
                      type: integer
                    hours:
                      description: >-
                        Duration of the window in hours, from 1 to 24. A window can extend past
                        midnight.
                      format: int32
                      maximum: 24.0
                      minimum: 1.0
                      type: integer
                  required:
                  - fromHour
                  - hours
                  type: object
                maxItems: 100
                nullable: true
                type: array
            type: object
          status:
            default:
              observedGeneration: 0
            description: "Observed state of the cluster. It is informational: the cells themselves are authoritative for range ownership."
            nullable: true
            properties:
              autoscaling:
                description: >-
                  State of the autoscaler. The operator continues from it after a restart. Absent
                  unless `spec.autoscaling` is set.
                nullable: true
                properties:
                  desiredCells:
                    description: >-
                      Number of cells that the autoscaler has chosen. It takes the place of
                      `spec.cells`.
                    format: int32
                    type: integer
                  message:
                    description: What the autoscaler is doing or waiting for.
                    type: string
                  pendingCells:
                    description: >-
                      Highest number of cells that the load has called for since `pendingSince`.
                      Absent unless a step is pending.
                    format: int32
                    nullable: true
                    type: integer
                  pendingSince:
                    description: Start of the waiting period of the pending step.
                    format: date-time
                    nullable: true
                    type: string
                required:
                - desiredCells
                - message
                type: object
              backup:
                description: >-
                  State of the continuous backup. Absent while backups are off. Times are RFC
                  3339 with milliseconds.
                nullable: true
                properties:
                  lagS:
                    description: The highest `lagS` of any cell.
                    format: int64
                    nullable: true
                    type: integer
                  lastVerified:
                    description: Time since which the backup of every cell has passed a verification.
                    nullable: true
                    type: string
                  restorableFrom:
                    description: >-
                      Earliest time to which all cells can be restored. Absent until every cell has a
                      base backup.
                    nullable: true
                    type: string
                  store:
                    description: The store that cells write to.
                    type: string
                  updatedAt:
                    description: |-
                      Time at which these values and `members[].backup` last changed. They are updated at most every 15 seconds, and
                      whenever the condition `BackedUp` changes. `kubectl chat backup list` shows current values.
                    format: date-time
                    type: string
                required:
                - store
                - updatedAt
                type: object
              capacity:
                description: |-
                  How full the cluster is. It is updated when a figure has changed noticeably, at most every 15 seconds, and keeps its
                  last value while no cell has a leader.
                nullable: true
                properties:
                  boundBy:
                    description: "That resource: `messages`, `connections`, `memory` or `disk`."
                    type: string
                  cell:
                    description: That cell. Its ChatCell object shows used and limit for every resource.
                    type: string
                  cellsNeeded:
                    description: >-
                      Number of cells that would carry the load at `spec.autoscaling.target`, or at
                      0.8, if it were balanced.
                    format: int64
                    type: integer
                  fullInDays:
                    description: |-
                      Days until the data of a cell reaches its limit, at the recent growth. Absent if the growth is unknown, or if
                      that is more than ten years away.
                    format: double
                    nullable: true
                    type: number
                  message:
                    description: >-
                      Present if another cell would not help, for example because one conversation or
                      user causes the load.
                    nullable: true
                    type: string
                  updatedAt:
                    description: Time at which these values were recorded.
                    format: date-time
                    type: string
                  used:
                    description: Highest fraction of any resource that is used in any cell. 1.0 is full.
                    format: double
                    type: number
                required:
                - boundBy
                - cell
                - cellsNeeded
                - updatedAt
                - used
                type: object
              cells:
                description: Number of cells that are bootstrapped and not decommissioned.
                format: int32
                nullable: true
                type: integer
              cold:
                description: What is sealed in cold storage. Absent while that is off.
                nullable: true
                properties:
                  bytes:
                    description: Bytes in the store, including parity and segments that wait for their deletion.
                    format: int64
                    type: integer
                  degraded:
                    description: Number of segments that lack a piece. Only the store `cells` has pieces.
                    format: int64
                    type: integer
                  messages:
                    description: Number of sealed messages.
                    format: int64
                    type: integer
                  segments:
                    description: Number of segments.
                    format: int64
                    type: integer
                  store:
                    description: The store that has the segments.
                    maxLength: 1024
                    type: string
                required:
                - bytes
                - degraded
                - messages
                - segments
                - store
                type: object
              conditions:
                default: []
                description: |-
                  Conditions of the cluster. `Ready`: it matches its spec and is healthy. `Available`: all users are being served.
                  `Progressing`: a change is pending. `Degraded`: a replica is unhealthy. `Blocked`: an administrator must act.
                  The manual's page on monitoring lists all conditions.
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed.  If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              gateways:
                description: >-
                  Summary of each gateway pod, limited to the first 1000. Absent unless the
                  cluster has gateways.
                items:
                  description: Summary of one gateway.
                  properties:
                    client:
                      description: >-
                        IP address and port at which the pod accepts clients. Absent until the pod has
                        an address.
                      nullable: true
                      type: string
                    name:
                      description: Name of the pod.
                      type: string
                    ready:
                      description: Whether the Service sends new clients to the pod.
                      type: boolean
                  required:
                  - name
                  - ready
                  type: object
                nullable: true
                type: array
              heartbeat:
                description: Shows whether the status is current. `kubectl chat status` checks it.
                nullable: true
                properties:
                  lease:
                    description: >-
                      The operator's leader election Lease, as `namespace/name`. A running operator
                      renews it every second.
                    nullable: true
                    type: string
                  operatorTerm:
                    description: "`status.operatorTerm` at that time. If the two differ, an operator that writes no heartbeat has taken over."
                    format: int64
                    nullable: true
                    type: integer
                  time:
                    description: >-
                      Time at which the operator last wrote the status. It does so at least every 5
                      minutes.
                    format: date-time
                    type: string
                required:
                - time
                type: object
              level:
                description: |-
                  Feature level of the cluster: the highest level that a cell has activated. An image that supports only a lower
                  level can no longer run the cluster. Absent until the first cell is bootstrapped.
                format: int32
                nullable: true
                type: integer
              members:
                default: []
                description: >-
                  Summary of each cell, limited to the first 1000. The cell's ChatCell object has
                  more detail.
                items:
                  description: Summary of one cell.
                  properties:
                    backup:
                      description: >-
                        State of one cell's backup. Absent while backups are off or the cell has no
                        leader.
                      nullable: true
                      properties:
                        baseAt:
                          description: Log time of the newest complete base backup.
                          nullable: true
                          type: string
                        code:
                          description: >-
                            Numbers of data and parity pieces, for example `6+3`. Only for the store
                            `cells`.
                          nullable: true
                          type: string
                        lagS:
                          description: Age in seconds of the oldest log entry that is not stored, or 0.
                          format: int64
                          type: integer
                        storedUntil:
                          description: Log time up to which the cell can be restored.
                          nullable: true
                          type: string
                      required:
                      - lagS
                      type: object
                    leader:
                      description: Name of the leader replica. Absent while the cell has no leader.
                      nullable: true
                      type: string
                    name:
                      description: Name of the cell, for example `c0`.
                      type: string
                    ranges:
                      description: Number of key ranges that the cell owns. 0 while the cell has no leader.
                      format: int32
                      type: integer
                    serving:
                      description: Number of replicas that are serving.
                      format: int32
                      type: integer
                  required:
                  - name
                  - ranges
                  - serving
                  type: object
                type: array
              mutualTls:
                description: >-
                  State of mutual TLS. Absent on a cluster that has never used it and does not
                  set `spec.mutualTls`.
                nullable: true
                properties:
                  caExpires:
                    description: Expiry of the CA that issued the certificate.
                    format: date-time
                    nullable: true
                    type: string
                  certificateExpires:
                    description: Expiry of the replicas' certificate.
                    format: date-time
                    nullable: true
                    type: string
                  mode:
                    description: |-
                      `Required`: the peer and admin ports refuse plain text. `Optional`: they still accept it, during a switch or
                      while a replica runs an image without support. `Disabled`: all traffic is plain text.
                    enum:
                    - Disabled
                    - Optional
                    - Required
                    type: string
                  rotatedCa:
                    description: >-
                      Value of the annotation `chatcells.dev/rotate-ca` whose rotation finished last,
                      cut to 128 characters.
                    nullable: true
                    type: string
                  rotatedCertificate:
                    description: >-
                      Value of the annotation `chatcells.dev/rotate-certificate` whose rotation
                      finished last, cut to 128 characters.
                    nullable: true
                    type: string
                required:
                - mode
                type: object
              observedGeneration:
                description: >-
                  The latest `metadata.generation` whose changes to Kubernetes objects have all
                  been applied. Starts at 0.
                format: int64
                nullable: true
                type: integer
              operatorTerm:
                description: |-
                  Fencing term of the operator. It increases whenever an operator process takes over, and cells reject requests
                  with an older term.
                format: int64
                nullable: true
                type: integer
              rebalance:
                description: |-
                  Result of the rebalance requested with the annotation `chatcells.dev/rebalance`. Each new value of the annotation
                  starts one rebalance; a value that begins with `dry-run` only reports the steps.
                nullable: true
                properties:
                  asked:
                    description: Value of the annotation that this result refers to.
                    type: string
                  done:
                    description: True when the rebalance has finished, or if it was a dry run.
                    type: boolean
                  steps:
                    description: >-
                      The first planned steps with their reasons, at most 100. Empty if the load was
                      already balanced.
                    items:
                      type: string
                    type: array
                required:
                - asked
                - done
                - steps
                type: object
              replicas:
                description: Serving replicas out of the desired number, across all cells, for example `3/3`.
                nullable: true
                type: string
              restore:
                description: The newest restore. It stays after it is done.
                nullable: true
                properties:
                  cells:
                    description: Names of the cells that are restored.
                    items:
                      type: string
                    type: array
                  emptyRanges:
                    description: Ranges of which no copy was left.
                    items:
                      type: string
                    type: array
                  era:
                    description: Number of the restore, which becomes the incarnation of the restored cells.
                    format: int64
                    type: integer
                  message:
                    description: Progress of the restore, or the cause of its failure.
                    type: string
                  phase:
                    description: "`Fencing`, `Loading`, `Starting`, `Resyncing`, `Done` or `Failed`."
                    type: string
                  restoredUntil:
                    additionalProperties:
                      type: string
                    default: {}
                    description: >-
                      Log time of the last restored entry, by cell. A cell is absent until it is
                      loaded, and if it starts empty.
                    type: object
                required:
                - cells
                - emptyRanges
                - era
                - message
                - phase
                type: object
              selector:
                description: >-
                  Label selector of the `scale` subresource, for a HorizontalPodAutoscaler. It
                  selects the leader of each cell.
                nullable: true
                type: string
              upgrade:
                description: |-
                  Feature level that the replicas support. An upgrade is waiting to be finalized, and can still be rolled back, while
                  `supportedLevel` is above `status.level`. Absent until all replicas have responded once.
                nullable: true
                properties:
                  supportedLevel:
                    description: >-
                      Highest feature level that all replicas support. It does not rise while a
                      replica is outdated or not responding.
                    format: int32
                    type: integer
                  supportedSince:
                    description: |-
                      Time since which all replicas have supported `supportedLevel`. The waiting period `spec.upgrade.finalizeAfterS`
                      counts from this time. Absent unless `supportedLevel` is above `status.level`.
                    format: date-time
                    nullable: true
                    type: string
                required:
                - supportedLevel
                type: object
            type: object
        required:
        - spec
        title: ChatClusterObject
        type: object
        x-kubernetes-validations:
        - message: >-
            the name can have 40 characters at most, because pod, PVC and host names are
            derived from it
          rule: size(self.metadata.name) <= 40
        - message: the name must begin with a letter, because it is used as a Service name
          rule: self.metadata.name.matches('^[a-z]')
        - message: the name may not contain a dot, because it is used in host names
          rule: "!self.metadata.name.contains('.')"
        - message: the name may not end with a cell suffix, as in `chat-c1`
          rule: "!self.metadata.name.matches('-c[0-9]+$')"
        - fieldPath: .spec.storage.size
          message: >-
            volumes cannot shrink; the size can be lowered only after an expansion was
            rejected (VolumesFixed)
          rule: "(has(self.spec.storage) && has(self.spec.storage.size) ? (type(self.spec.storage.size) == string ? quantity(self.spec.storage.size) : quantity('0').add(int(self.spec.storage.size))) : quantity('10Gi')).compareTo((has(oldSelf.spec.storage) && has(oldSelf.spec.storage.size) ? (type(oldSelf.spec.storage.size) == string ? quantity(oldSelf.spec.storage.size) : quantity('0').add(int(oldSelf.spec.storage.size))) : quantity('10Gi'))) >= 0 || (has(self.status) && self.status.conditions.exists(said, said.reason == 'VolumesFixed'))"
        - fieldPath: .spec.storage.class
          message: the storage class is immutable; create a new ChatCluster to use another class
          rule: "(has(self.spec.storage) && has(self.spec.storage.class) ? self.spec.storage.class : '') == (has(oldSelf.spec.storage) && has(oldSelf.spec.storage.class) ? oldSelf.spec.storage.class : '')"
        - fieldPath: .spec.coldStorage
          message: >-
            the cold store cannot be changed or removed, because segments with sealed
            history exist in it; only a complete copy of a bucket can replace it
          rule: "!has(oldSelf.status) || !has(oldSelf.status.cold) || oldSelf.status.cold.segments == 0 || !has(oldSelf.spec.coldStorage) || (has(self.spec.coldStorage) && (self.spec.coldStorage.store in [oldSelf.spec.coldStorage.store, oldSelf.status.cold.store] || (self.spec.coldStorage.store.startsWith('s3://') && oldSelf.spec.coldStorage.store.startsWith('s3://'))))"
        - fieldPath: .spec.cells
          message: >-
            removing spec.autoscaling would shrink the cluster to its initial size; set
            spec.cells to the number of cells to keep (see status.cells) in the same change
          rule: >-
            has(self.spec.autoscaling) || !has(oldSelf.spec.autoscaling) ||
            !has(oldSelf.status) || !has(oldSelf.status.autoscaling) || !has(self.spec.cells) ||
            !has(oldSelf.spec.cells) || self.spec.cells != oldSelf.spec.cells || self.spec.cells >=
            oldSelf.status.autoscaling.desiredCells
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.cells
        statusReplicasPath: .status.cells
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: chatcells.chatcells.dev
spec:
  group: chatcells.dev
  names:
    categories:
    - all
    kind: ChatCell
    plural: chatcells
    shortNames:
    - cell
    singular: chatcell
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.replicas
      name: Replicas
      type: string
    - jsonPath: .status.leader
      name: Leader
      type: string
    - jsonPath: .status.ranges
      name: Ranges
      type: integer
    - jsonPath: .status.load.messagesPerS
      name: Messages/s
      type: integer
    - jsonPath: .status.load.megabytes
      name: Megabytes
      type: integer
    - jsonPath: .status.load.sessions
      name: Sessions
      type: integer
    - jsonPath: .spec.offline
      name: Offline
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          A ChatCell is one cell (shard) of a ChatCluster. It reports the cell's leader,
          ranges and load.
        properties:
          spec:
            description: |-
              Desired state of one cell. The operator creates and deletes ChatCell objects; edit only `offline`, `restore`
              and `recovery`.
            properties:
              cell:
                description: Name of the cell within its cluster, for example `c1`. Immutable.
                type: string
              cluster:
                description: >-
                  Name of the ChatCluster that the cell belongs to, in the same namespace.
                  Immutable.
                type: string
              offline:
                description: |-
                  Drains the cell: its ranges move to other cells and it receives no new ones, as if it were listed in the
                  ChatCluster's `spec.offline`. The cell keeps running, and accepts ranges again when this is false or unset.
                  Default: false.
                nullable: true
                type: boolean
              restore:
                description: |-
                  Requests a restore of this cell, and of others at the same time. Data that the source lacks is discarded. Set by
                  `kubectl chat restore`. The operator responds in `status.request` and removes this field. Default: unset.
                nullable: true
                properties:
                  allowEmpty:
                    description: "Lets ranges of which no copy is left start empty. Default: false."
                    nullable: true
                    type: boolean
                  at:
                    description: "Restores from the backup to this RFC 3339 time. Default: everything that is stored."
                    nullable: true
                    type: string
                  cells:
                    description: The cells to restore.
                    items:
                      description: One cell of a restore.
                      properties:
                        from:
                          description: "Source of its data: `backup`, `nothing`, or one of its replicas, for example `c1-2`."
                          type: string
                        name:
                          description: Name of the cell, for example `c1`.
                          type: string
                      required:
                      - from
                      - name
                      type: object
                    maxItems: 10000
                    minItems: 1
                    type: array
                  dryRun:
                    description: "Only checks the request, and reports the result in `status.request.report`. Default: false."
                    nullable: true
                    type: boolean
                  empty:
                    description: "Lets only these ranges start empty, written as in `status.restore.emptyRanges`. Default: none."
                    items:
                      type: string
                    maxItems: 1000
                    nullable: true
                    type: array
                  skipErasures:
                    description: "Continues even if the erasures and revocations from after the restore point cannot be read. Default: false."
                    nullable: true
                    type: boolean
                required:
                - cells
                type: object
            required:
            - cell
            - cluster
            type: object
          status:
            description: Observed state of the cell.
            nullable: true
            properties:
              arriving:
                default: 0
                description: Number of ranges that are moving to the cell.
                format: int32
                type: integer
              incarnation:
                description: >-
                  Incarnation of the cell. Starts at 1 and becomes the era of each restore of the
                  cell.
                format: int64
                nullable: true
                type: integer
              leader:
                description: Name of the leader replica. Absent while the cell has no serving leader.
                nullable: true
                type: string
              load:
                description: |-
                  Load of the cell. Updated when a value changes by more than 10%, at most every 30 seconds, and whenever the
                  number of ranges changes. Absent until the leader first reports it.
                nullable: true
                properties:
                  capacity:
                    description: Used and limit of each resource of a cell.
                    nullable: true
                    properties:
                      connections:
                        description: >-
                          Sessions of the cell's users, or connections to its replicas if those are
                          closer to their limit.
                        properties:
                          limit:
                            description: Amount at which the cell is full.
                            format: int64
                            type: integer
                          used:
                            description: Amount in use.
                            format: int64
                            type: integer
                        required:
                        - limit
                        - used
                        type: object
                      disk:
                        description: Bytes of data.
                        properties:
                          limit:
                            description: Amount at which the cell is full.
                            format: int64
                            type: integer
                          used:
                            description: Amount in use.
                            format: int64
                            type: integer
                        required:
                        - limit
                        - used
                        type: object
                      memory:
                        description: >-
                          Bytes of memory for sessions and connections. Absent while no replica reports
                          its memory.
                        nullable: true
                        properties:
                          limit:
                            description: Amount at which the cell is full.
                            format: int64
                            type: integer
                          used:
                            description: Amount in use.
                            format: int64
                            type: integer
                        required:
                        - limit
                        - used
                        type: object
                      messages:
                        description: Messages per second.
                        properties:
                          limit:
                            description: Amount at which the cell is full.
                            format: int64
                            type: integer
                          used:
                            description: Amount in use.
                            format: int64
                            type: integer
                        required:
                        - limit
                        - used
                        type: object
                    required:
                    - connections
                    - disk
                    - messages
                    type: object
                  megabytes:
                    description: Approximate size of the cell's data on each replica, in megabytes.
                    format: int64
                    type: integer
                  messagesPerS:
                    description: Messages stored or delivered per second, averaged over about the last minute.
                    format: int64
                    type: integer
                  sessions:
                    description: Number of connected devices of the cell's users.
                    format: int64
                    type: integer
                  toldAt:
                    description: Time at which these values were recorded.
                    format: date-time
                    type: string
                required:
                - megabytes
                - messagesPerS
                - sessions
                - toldAt
                type: object
              notRecovered:
                description: Reason why the last `spec.restore` request was rejected.
                nullable: true
                type: string
              observedGeneration:
                description: The `metadata.generation` that the operator had seen when it wrote this status.
                format: int64
                nullable: true
                type: integer
              ranges:
                description: Number of key ranges that the cell owns. 0 while the cell has no serving leader.
                format: int32
                type: integer
              replicas:
                description: Serving replicas out of the desired number, for example `3/3`.
                type: string
              request:
                description: |-
                  The operator's response to the last `spec.restore`. If it has neither `era` nor `report`, the
                  request was refused, and `status.notRecovered` gives the reason.
                nullable: true
                properties:
                  era:
                    description: >-
                      Era of the restore that the request started. The ChatCluster's `status.restore`
                      shows its progress.
                    format: int64
                    nullable: true
                    type: integer
                  generation:
                    description: The `metadata.generation` that contained the request.
                    format: int64
                    type: integer
                  report:
                    description: Result of a dry run.
                    nullable: true
                    type: string
                required:
                - generation
                type: object
            required:
            - ranges
            - replicas
            type: object
        required:
        - spec
        title: ChatCellObject
        type: object
        x-kubernetes-validations:
        - message: spec.cluster and spec.cell are immutable
          rule: self.spec.cluster == oldSelf.spec.cluster && self.spec.cell == oldSelf.spec.cell
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: rangemoves.chatcells.dev
spec:
  group: chatcells.dev
  names:
    categories:
    - all
    kind: RangeMove
    plural: rangemoves
    shortNames:
    - move
    singular: rangemove
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .spec.range
      name: Range
      type: string
    - jsonPath: .spec.to
      name: To
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.progress
      name: Progress
      type: string
    - jsonPath: .status.pauseMs
      name: Pause ms
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A RangeMove moves a range of users to another cell while they stay connected.
        properties:
          spec:
            description: |-
              The requested move. It is carried out once; with `balance: automatic`, rebalancing may move the range again later.
              Deleting the RangeMove cancels the parts that have not started.
            properties:
              cluster:
                description: Name of the ChatCluster, in the same namespace. Immutable.
                type: string
              range:
                description: |-
                  Key range to move, as `START-END` in hexadecimal with an exclusive end. The whole key space is
                  `0-10000000000000000`. Immutable.
                pattern: ^[0-9a-f]{1,16}-[0-9a-f]{1,17}$
                type: string
              state:
                description: |-
                  Controls the move, and is the only mutable field. `Go` runs the move. `Hold` lets parts in progress finish and
                  starts no others until the state is `Go`. `Back` returns all parts to their original cells, and is accepted until 24
                  hours after the move finished. Default: `Go`.
                enum:
                - Go
                - Hold
                - Back
                - null
                nullable: true
                type: string
              to:
                description: Name of the target cell, for example `c1`. Immutable.
                pattern: ^c[0-9]{1,9}$
                type: string
            required:
            - cluster
            - range
            - to
            type: object
          status:
            description: Observed state of the move.
            nullable: true
            properties:
              copiedBytes:
                description: Total number of bytes copied to the target cell.
                format: int64
                nullable: true
                type: integer
              doneAt:
                description: Time at which the move finished.
                format: date-time
                nullable: true
                type: string
              message:
                description: What the move is doing or waiting for, or why it was rejected.
                type: string
              origins:
                default: []
                description: >-
                  The parts of the range and the cells that owned them before the move. Used for
                  rollback.
                items:
                  description: One part of the range and its original cell.
                  properties:
                    cell:
                      description: Name of the cell that owned this part before the move.
                      type: string
                    copiedBytes:
                      description: >-
                        Number of bytes copied for this part. Absent if the source cell's leader
                        changed before reporting it.
                      format: int64
                      nullable: true
                      type: integer
                    pauseMs:
                      description: >-
                        Cutover pause of this part, in milliseconds. Absent if the source cell's leader
                        changed before reporting it.
                      format: int32
                      nullable: true
                      type: integer
                    range:
                      description: Key range of this part, as `START-END` in hexadecimal.
                      type: string
                  required:
                  - cell
                  - range
                  type: object
                type: array
              pauseMs:
                description: |-
                  Longest cutover pause of any part, in milliseconds. During the pause, messages from that part's users are
                  delayed.
                format: int32
                nullable: true
                type: integer
              phase:
                description: |-
                  Phase of the move. `Moving`: in progress or queued. `Held`: `spec.state` is `Hold`. `Blocked`: an administrator must
                  act; see `message`. `Done`: the target cell owns the range. `WentBack`: rolled back (final). `Refused`: rejected
                  (final).
                enum:
                - Moving
                - Held
                - Blocked
                - Done
                - WentBack
                - Refused
                type: string
              progress:
                description: Progress as a percentage, for example `40 %`.
                type: string
            required:
            - message
            - phase
            - progress
            type: object
        required:
        - spec
        title: RangeMoveObject
        type: object
        x-kubernetes-validations:
        - message: "only spec.state can be changed: create a new RangeMove for a different move"
          rule: >-
            self.spec.cluster == oldSelf.spec.cluster && self.spec.range ==
            oldSelf.spec.range && self.spec.to == oldSelf.spec.to
    served: true
    storage: true
    subresources:
      status: {}
