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
      name: Doing
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A chat cluster: how many cells share its users, and how each of them runs."
        properties:
          spec:
            description: "A chat cluster: how many cells share its users, and how each of them runs. Every field may be left out."
            properties:
              authoritiesConfigMap:
                description: |-
                  A ConfigMap whose key `ca.crt` has certificate authorities in PEM. Replicas trust them beside the public ones, for `tokens.jwksUrl`
                  and for pushes. It is read when a pod starts; another name restarts them one by one.
                nullable: true
                type: string
              balance:
                description: |-
                  Who moves ranges to even out the load. With `manual` they move only to fill new cells, to empty cells that are to go, and when
                  a person asks.
                enum:
                - automatic
                - manual
                nullable: true
                type: string
              cells:
                default: 1
                description: >-
                  How many cells share the users; 1 by default. Which ones is the planner's
                  choice.
                format: int32
                maximum: 10000.0
                minimum: 1.0
                nullable: true
                type: integer
              deletionProtection:
                description: Kubernetes refuses to delete this object while it is true.
                nullable: true
                type: boolean
              gateway:
                description: The Service that clients connect to.
                nullable: true
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: For the cloud's load balancer.
                    nullable: true
                    type: object
                  drainRate:
                    description: |-
                      Clients that a replica sends to the others in a second before its pod ends; 2000 by default. A pod's grace period is
                      `limits.connectionsMax` divided by this, and 20 seconds.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  tlsSecret:
                    description: |-
                      A Secret of type `kubernetes.io/tls`: clients connect by TLS (`wss://`) and see its certificate. A renewed one is taken
                      without a restart. Without it the port speaks plain WebSocket, for a proxy that ends TLS.
                    nullable: true
                    type: string
                  type:
                    description: As Kubernetes has them.
                    enum:
                    - NodePort
                    - LoadBalancer
                    - ClusterIP
                    nullable: true
                    type: string
                type: object
              image:
                description: >-
                  The image of the cells' pods; the operator's own default if none. A local
                  cluster runs its own binary.
                nullable: true
                type: string
              imagePullSecrets:
                description: Names of Secrets with the passwords of the image's registry.
                items:
                  type: string
                maxItems: 16
                nullable: true
                type: array
              limits:
                description: Bounds of each replica.
                nullable: true
                properties:
                  addressRate:
                    description: >-
                      New connections from one address per second, likewise. Clients behind a proxy
                      share its address.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  connectionsMax:
                    description: Client connections at one time; 50000 by default.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  conversationRate:
                    description: Messages into one conversation per second, likewise; for all replicas together.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  moveRateMb:
                    description: "Megabytes per second at which ranges are copied to another cell. Without it: 10, and less while that cell is busy."
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  userConnectionsMax:
                    description: Connections of one user at one time, at all replicas together; 64 by default.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                  userRate:
                    description: >-
                      Commands of one user per second, with bursts of ten times as many; any number
                      by default.
                    format: int32
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
              offline:
                description: |-
                  Cells that give their ranges away and then do nothing, for example `[c1]`. They count among `cells`, and take
                  ranges again when they are not named any more; `[]` names none.
                items:
                  pattern: ^c[0-9]{1,9}$
                  type: string
                maxItems: 1000
                nullable: true
                type: array
              origins:
                description: >-
                  Whose web pages may connect, for example `[https://chat.example]`; any if none
                  is named. Other programs always may.
                items:
                  pattern: ^https?://[A-Za-z0-9._:\[\]-]+$
                  type: string
                maxItems: 100
                nullable: true
                type: array
              paused:
                description: The operator looks and tells, and changes nothing.
                nullable: true
                type: boolean
              placement:
                description: Where pods may run.
                nullable: true
                properties:
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Labels that a node must have.
                    nullable: true
                    type: object
                  spread:
                    description: How the replicas of one cell share nodes and zones.
                    enum:
                    - Preferred
                    - Required
                    nullable: true
                    type: string
                  tolerations:
                    description: Taints of nodes that do not keep these pods away.
                    items:
                      description: As Kubernetes has them.
                      properties:
                        effect:
                          description: All effects if none.
                          nullable: true
                          pattern: ^(NoSchedule|PreferNoSchedule|NoExecute)$
                          type: string
                        key:
                          description: The taint's key; every taint if none, with the operator `Exists`.
                          nullable: true
                          type: string
                        operator:
                          description: "`Equal`, the default, or `Exists`."
                          nullable: true
                          pattern: ^(Equal|Exists)$
                          type: string
                        tolerationSeconds:
                          description: How long a pod stays on a node with a `NoExecute` taint; for ever if none.
                          format: int64
                          nullable: true
                          type: integer
                        value:
                          nullable: true
                          type: string
                      type: object
                    maxItems: 16
                    nullable: true
                    type: array
                  zones:
                    description: |-
                      Zones that pods may be in, as the nodes' label `topology.kubernetes.io/zone` names them; any if none is named. A replica stays
                      where its volume is, so do not take out a zone that has one.
                    items:
                      type: string
                    maxItems: 16
                    nullable: true
                    type: array
                type: object
              push:
                description: Devices of users who are away are told through push providers.
                nullable: true
                properties:
                  file:
                    description: The file, for a cluster on one's own machine.
                    nullable: true
                    type: string
                  secret:
                    description: A Secret that has them under the key `push.json`.
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "a file is for a cluster on one's own machine: name a Secret"
                  rule: "!has(self.file)"
              replaceAfterS:
                description: |-
                  A replica whose volume is out of reach for so many seconds is given up, and another one takes its place on an empty
                  volume; 600 by default.
                format: int32
                maximum: 1000000.0
                minimum: 10.0
                nullable: true
                type: integer
              replicas:
                description: "Per cell: 1, 3 (the default) or 5."
                format: int32
                nullable: true
                type: integer
                x-kubernetes-validations:
                - message: "expected 1, 3 or 5 replicas: a majority of them decides"
                  rule: self in [1, 3, 5]
              resources:
                description: What each replica's pod asks for. A local cluster takes what there is.
                nullable: true
                properties:
                  cpu:
                    description: >-
                      Cores, for example `500m`; 500m by default. A pod may use more where there is
                      more.
                    nullable: true
                    pattern: ^[1-9][0-9]*m?$
                    type: string
                  cpuLimit:
                    description: |-
                      The most cores that a pod may use, no less than `cpu`. None by default, which is best: name one where a ResourceQuota demands
                      it, or a LimitRange would set a smaller one.
                    nullable: true
                    pattern: ^[1-9][0-9]*m?$
                    type: string
                  memory:
                    description: >-
                      Memory, for example `2Gi`; 1Gi by default. This is also the most that a pod
                      gets.
                    nullable: true
                    pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
                    type: string
                type: object
              retention:
                description: >-
                  For how long messages are kept. Older ones are removed for good, some hundred
                  at a time.
                nullable: true
                properties:
                  directDays:
                    description: "Days for which messages between two people are kept: at least 40; 1826, which are five years, by default."
                    format: int32
                    minimum: 40.0
                    nullable: true
                    type: integer
                  groupDays:
                    description: The same for groups.
                    format: int32
                    minimum: 40.0
                    nullable: true
                    type: integer
                type: object
              storage:
                description: Each replica's volume. A local cluster keeps everything in one folder.
                nullable: true
                properties:
                  class:
                    description: The StorageClass; the Kubernetes cluster's default if none. Cannot be changed.
                    nullable: true
                    type: string
                  size:
                    description: >-
                      The size of each volume; 10Gi by default. It can grow where the StorageClass
                      allows it.
                    maxLength: 16
                    nullable: true
                    pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
                    type: string
                  sizeMax:
                    description: |-
                      The volumes of a cell grow by themselves when one is three quarters full, up to this; ten times `size` by default. With `size` or
                      less they do not.
                    maxLength: 16
                    nullable: true
                    pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
                    type: string
                  whenDeleted:
                    description: What becomes of volumes when their `ChatCluster` is deleted.
                    enum:
                    - Retain
                    - Delete
                    nullable: true
                    type: string
                  whenScaled:
                    description: >-
                      What becomes of the volumes of a cell that has given everything to others, and
                      has ended.
                    enum:
                    - Retain
                    - Delete
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "volumes that go with their cluster also go with their cell: whenScaled: Retain needs whenDeleted: Retain"
                  rule: "!(has(self.whenScaled) && self.whenScaled == 'Retain' && has(self.whenDeleted) && self.whenDeleted == 'Delete')"
              tokens:
                description: "Which users' tokens are taken: signed with a secret (HS256) that the operator makes, unless keys are named."
                nullable: true
                properties:
                  audience:
                    description: Required `aud`.
                    nullable: true
                    type: string
                  issuer:
                    description: Required `iss`.
                    nullable: true
                    type: string
                  jwksConfigMap:
                    description: >-
                      A ConfigMap that has that set, under the key `jwks.json`. Changes are taken
                      within a minute or two.
                    nullable: true
                    type: string
                  jwksUrl:
                    description: |-
                      Where the identity provider publishes the keys that sign tokens (RS256, ES256, EdDSA) as a JSON Web Key Set, for example
                      `https://id.example/.well-known/jwks.json`. Looked at every five minutes, and when a token names a new key.
                    nullable: true
                    pattern: ^https?://.
                    type: string
                type: object
                x-kubernetes-validations:
                - message: the keys are at an address or in a ConfigMap, not both
                  rule: "!(has(self.jwksUrl) && has(self.jwksConfigMap))"
              updates:
                description: |-
                  Who restarts replicas when their settings or their image have changed. With `manual` that is whoever deletes their pods; the
                  operator restarts only those that do not run, or that new replicas wait for.
                enum:
                - automatic
                - manual
                nullable: true
                type: string
              windows:
                description: |-
                  When the operator by itself restarts replicas that have older settings, and evens out the load; at any time if none is named. What
                  is broken is mended at any time.
                items:
                  description: Hours of every week, in UTC.
                  properties:
                    days:
                      description: Days on which it opens, for example `[Sat, Sun]`; every day if none is named.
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
                      description: The hour at which it opens, 0 to 23.
                      format: int32
                      maximum: 23.0
                      minimum: 0.0
                      type: integer
                    hours:
                      description: For so many hours.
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
            description: What is so. The truth about ownership is in the cells; this is what people see.
            nullable: true
            properties:
              cells:
                description: How many cells there are.
                format: int32
                nullable: true
                type: integer
              conditions:
                default: []
                description: |-
                  Ready: all is as wished. Available: everybody is served. Progressing, Degraded, Balanced, Blocked: as they say.
                  Fragile: a cell would lose its majority with one node or zone.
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
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              members:
                default: []
                description: >-
                  Each cell; of more than a thousand the first ones. Each has a ChatCell that
                  says more.
                items:
                  description: One cell.
                  properties:
                    leader:
                      description: The replica that leads.
                      nullable: true
                      type: string
                    name:
                      type: string
                    ranges:
                      description: How many ranges of the key space it owns.
                      format: int32
                      type: integer
                    serving:
                      description: Replicas that serve.
                      format: int32
                      type: integer
                  required:
                  - name
                  - ranges
                  - serving
                  type: object
                type: array
              observedGeneration:
                description: The generation of the spec that everything here is about.
                format: int64
                nullable: true
                type: integer
              operatorTerm:
                description: Grows with each operator that takes over; cells refuse an older one.
                format: int64
                nullable: true
                type: integer
              rebalance:
                description: The answer to the annotation `chatcells.dev/rebalance`.
                nullable: true
                properties:
                  asked:
                    description: The annotation's value.
                    type: string
                  done:
                    description: The load is even, or nothing was to be changed.
                    type: boolean
                  steps:
                    description: What was to be done first, and why; none if the load was even.
                    items:
                      type: string
                    type: array
                required:
                - asked
                - done
                - steps
                type: object
              replicas:
                description: Replicas that serve, of those that there are to be, for example `3/3`.
                nullable: true
                type: string
            type: object
        required:
        - spec
        title: ChatClusterObject
        type: object
        x-kubernetes-validations:
        - message: "the name may have 40 characters at most: pods, volumes and addresses are named after it"
          rule: size(self.metadata.name) <= 40
        - message: "the name must begin with a letter: a Service is called so"
          rule: self.metadata.name.matches('^[a-z]')
        - message: "the name may not contain a dot: it is a part of host names"
          rule: "!self.metadata.name.contains('.')"
        - message: the name may not end like a cell's, as in `chat-c1`
          rule: "!self.metadata.name.matches('-c[0-9]+$')"
        - fieldPath: .spec.storage.size
          message: >-
            volumes can grow, and not shrink; only where their StorageClass refuses may the
            wish go back
          rule: "quantity(has(self.spec.storage) && has(self.spec.storage.size) ? self.spec.storage.size : '10Gi').compareTo(quantity(has(oldSelf.spec.storage) && has(oldSelf.spec.storage.size) ? oldSelf.spec.storage.size : '10Gi')) >= 0 || (has(self.status) && self.status.conditions.exists(said, said.reason == 'VolumesFixed'))"
        - fieldPath: .spec.storage.class
          message: volumes cannot change their class; make another ChatCluster
          rule: "(has(self.spec.storage) && has(self.spec.storage.class) ? self.spec.storage.class : '') == (has(oldSelf.spec.storage) && has(oldSelf.spec.storage.class) ? oldSelf.spec.storage.class : '')"
    served: true
    storage: true
    subresources:
      scale:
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
        description: "One cell of a chat cluster: who leads it, and how much it has to do."
        properties:
          spec:
            description: >-
              One cell of a chat cluster. The operator makes it and deletes it; only
              `offline` and `recovery` are for people.
            properties:
              cell:
                description: The cell's own name, for example `c1`.
                type: string
              cluster:
                description: The `ChatCluster`, in the same namespace.
                type: string
              offline:
                description: |-
                  The cell gives its ranges away and then does nothing, as if `spec.offline` of the `ChatCluster` named it. It takes ranges
                  again when this is false or gone.
                nullable: true
                type: boolean
              recovery:
                description: |-
                  Most of the cell's volumes are lost for good, and it is to go on without what only they had: `kubectl chat recover` writes this.
                  If that is not needed or not possible, the operator removes it, and `status.notRecovered` says why.
                nullable: true
                properties:
                  empty:
                    description: "Ranges that no replica has any more, and that begin without their history: just as `status.notRecovered` has named them."
                    items:
                      type: string
                    nullable: true
                    type: array
                  from:
                    description: >-
                      The replica to go on from, for example `c0-1`; not needed where only one is
                      left.
                    nullable: true
                    type: string
                  incarnation:
                    description: >-
                      One more than `status.incarnation`. Once that says the same, this has no effect
                      any more.
                    format: int32
                    maximum: 1000000.0
                    minimum: 1.0
                    type: integer
                  without:
                    description: >-
                      Other cells of which nothing is left, and that are given up, for example `c1`.
                      Their ranges are among those in `empty`.
                    items:
                      type: string
                    nullable: true
                    type: array
                required:
                - incarnation
                type: object
            required:
            - cell
            - cluster
            type: object
          status:
            description: What is so.
            nullable: true
            properties:
              arriving:
                default: 0
                description: How many more are on their way to it.
                format: int32
                type: integer
              incarnation:
                description: Raised when the cell goes on without most of its volumes.
                format: int32
                nullable: true
                type: integer
              leader:
                description: The replica that leads, while it serves.
                nullable: true
                type: string
              load:
                description: None until its leader has said it once.
                nullable: true
                properties:
                  megabytes:
                    description: On the disk of each replica, roughly.
                    format: int64
                    type: integer
                  messagesPerS:
                    description: Messages that were stored or delivered, per second over the last minute or so.
                    format: int64
                    type: integer
                  sessions:
                    description: Devices of its users that are connected.
                    format: int64
                    type: integer
                  toldAt:
                    description: >-
                      Time is a wrapper around time.Time which supports correct marshaling to YAML
                      and JSON.  Wrappers are provided for many of the factory methods that the time
                      package offers.
                    format: date-time
                    type: string
                required:
                - megabytes
                - messagesPerS
                - sessions
                - toldAt
                type: object
              notRecovered:
                description: Why the last `spec.recovery` was refused.
                nullable: true
                type: string
              observedGeneration:
                description: The `metadata.generation` that the operator knew when it saw all this.
                format: int64
                nullable: true
                type: integer
              ranges:
                description: How many ranges of the key space it owns.
                format: int32
                type: integer
              replicas:
                description: Replicas that serve, of those that there are to be, for example `3/3`.
                type: string
            required:
            - ranges
            - replicas
            type: object
        required:
        - spec
        title: ChatCellObject
        type: object
        x-kubernetes-validations:
        - message: a cell stays in its cluster, and keeps its name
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
        description: Moves a range of users to another cell while they chat.
        properties:
          spec:
            description: |-
              Moves a range of users to another cell while they chat. With `balance: automatic` it may be moved again when the load is
              evened out. Deleting this object calls off what has not begun.
            properties:
              cluster:
                description: The `ChatCluster`, in the same namespace.
                type: string
              range:
                description: "`START-END` as in the cells' logs: hexadecimal, the end exclusive, all is `0-10000000000000000`."
                pattern: ^[0-9a-f]{1,16}-[0-9a-f]{1,17}$
                type: string
              state:
                description: |-
                  What is to become of a move: the one field that may change. `Go`, the default. `Hold`: nothing more begins until somebody
                  sets `Go`; what is on its way arrives. `Back`: everything goes back to the cells that had it, until a day after the end.
                enum:
                - Go
                - Hold
                - Back
                - null
                nullable: true
                type: string
              to:
                description: The cell that is to have it, for example `c1`.
                pattern: ^c[0-9]{1,9}$
                type: string
            required:
            - cluster
            - range
            - to
            type: object
          status:
            description: How far a move is.
            nullable: true
            properties:
              copiedBytes:
                description: Bytes that were copied to get there.
                format: int64
                nullable: true
                type: integer
              doneAt:
                description: When all was done.
                format: date-time
                nullable: true
                type: string
              message:
                description: What it waits for, or why it is refused.
                type: string
              origins:
                default: []
                description: Who had what before anything moved.
                items:
                  description: A part of the range, and the cell that had it.
                  properties:
                    cell:
                      type: string
                    copiedBytes:
                      description: "What its way to the other cell took: as `copiedBytes` and `pauseMs` of all. Unknown where the cell's leader changed just then."
                      format: int64
                      nullable: true
                      type: integer
                    pauseMs:
                      format: int32
                      nullable: true
                      type: integer
                    range:
                      type: string
                  required:
                  - cell
                  - range
                  type: object
                type: array
              pauseMs:
                description: "The longest time in which users of one part could not send, in milliseconds: their messages waited meanwhile."
                format: int32
                nullable: true
                type: integer
              phase:
                description: "`Blocked` waits for a person. `Refused` and `WentBack` are for ever."
                enum:
                - Moving
                - Held
                - Blocked
                - Done
                - WentBack
                - Refused
                type: string
              progress:
                description: For example `40 %`.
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
        - message: "a move is wished once, and only its `state` may change: make another RangeMove"
          rule: >-
            self.spec.cluster == oldSelf.spec.cluster && self.spec.range ==
            oldSelf.spec.range && self.spec.to == oldSelf.spec.to
    served: true
    storage: true
    subresources:
      status: {}
