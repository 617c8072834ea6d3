# engine/docs/operating/kubernetes.md explains the tasks.

# Build it from engine/packaging/Dockerfile, and push it where your nodes find it.
image: assize
imagePullPolicy: IfNotPresent
imagePullSecrets: []
# The command in the image. With compiled-in domains of your own it is your program.
program: assize

# Voters: 1, 3 or 5. An upgrade with another number adds or removes members.
replicas: 3
# The member's id of each pod. Empty: the chart keeps track of them.
ids: []

# Shards are fixed when the cluster is created. Each of the cores is a thread that owns some of them.
shards: 4
cores: 1
# Pin them only with the kubelet's static CPU policy, and whole CPUs in `resources`.
pin: false
# Set no CPU limit below the number of threads. The replica sizes its tables by the limit of memory.
resources: {}

storage:
  size: 200Gi
  # Empty: the cluster's default. It must give ext4 or xfs.
  className: ""

# Each pod gets a node of its own. Switch this off only to try the chart on fewer nodes.
spread: true
# The pods also spread evenly over the zones of the nodes.
spreadZones: false
nodeSelector: {}
tolerations: []
clusterDomain: cluster.local
# The replicas listen on IPv6 as well. Set it where the first address of a pod is of that kind.
ipv6: false

rollout:
  # A pod that is deleted keeps its replica running until all other voters are ready, but no longer than this.
  waitSeconds: 86400

# Any section of the replicas' configuration. `assize config --example` has every key.
config:
  cluster: {}
  federation:
    # A pod's machine may be paused together with its clock, and its CPUs are shared.
    leases: false
    election_timeout: 1s
  log:
    outcome_bytes_max: 128GiB
  outcomes:
    changes: true
  # A version with "if stock" counts only for the program `assize`, because your own may lack that domain.
  logic:
    inventory: 4 if stock
    telemetry: 3 if stock

tls:
  days: 400
  # Another number renews all certificates under the same authority.
  serial: 1
  # Further names under which callers reach the Service.
  names: []
  # Such as { name: own, kind: Issuer }. Then cert-manager issues and renews the certificates.
  issuerRef: {}

# Who may do what. Each gets a Secret RELEASE-NAME with its certificate. The chart needs `operator`.
clients:
  operator: [read, follow, watch, operate]
  client: ["submit *", read, follow]
  # author: ["publish *", read, watch]
# More of the access list, such as identities with tokens.
access: {}

backup:
  # Such as s3://bucket/stock or az://container/stock. Empty: no continuous backups.
  to: ""
  # A Secret with the entry backup-key, from `assize secret backup-key`. Keep a copy elsewhere.
  keySecret: ""
  # A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL.
  # For Azure it has AZURE_STORAGE_ACCOUNT_NAME and AZURE_STORAGE_ACCOUNT_KEY.
  credentialsSecret: ""
  # A Secret with the entry ca.crt, for a server with a private authority.
  authoritySecret: ""
  resources: {}
# For credentials that come with a service account.
serviceAccountName: ""

seccomp:
  # Localhost is this chart's seccomp.json. RuntimeDefault forbids io_uring from containerd 2 on.
  type: Localhost
  # A DaemonSet puts the profile on each node. It needs a hostPath, which the policy `baseline` forbids.
  install: true
  kubeletDirectory: /var/lib/kubelet
