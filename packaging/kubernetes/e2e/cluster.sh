# Runs a Kubernetes of one node in the current folder, and creates the file "ready".
# Only startCluster may run it, as process 1 of the namespaces that doc.go describes.
set -eu
read -r _ outside _ </proc/self/uid_map
[[ $$ == 1 && $outside != 0 ]] || { echo "Refusing to start a kubelet outside a user namespace."; exit 2; }
run() { "$@" >"log/${1##*/}.log" 2>&1 & }
soon() { for _ in {1..180}; do "$@" >/dev/null 2>&1 && return; sleep 1; done; echo "timed out: $*"; exit 2; }
trap exit TERM

mount --make-rprivate /; mount -t proc none /proc
mkdir -p lib log cni
mount -t tmpfs none /run; mount --bind lib /var/lib; mount --bind log /var/log
mount -t sysfs -o ro none /sys; mount -t tmpfs none /sys/fs/cgroup
for c in cpu cpuacct cpuset memory devices freezer blkio pids; do
  mkdir /sys/fs/cgroup/$c; mount -t cgroup -o $c none /sys/fs/cgroup/$c; mount -o remount,bind,ro /sys/fs/cgroup/$c
done
echo 'nameserver 10.244.0.1' >resolv.conf; mount --bind resolv.conf /etc/resolv.conf
mount --make-rshared /
hostname node1
ip link set lo up; ip link add cni0 up address 02:00:00:00:00:01 type bridge
ip address add 10.244.0.1/24 dev cni0; ip route add 10.96.0.0/16 dev cni0

openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=test -addext subjectAltName=IP:127.0.0.1,IP:10.96.0.1,DNS:kubernetes.default.svc
openssl genrsa -out accounts.key 2048
token=$(openssl rand -hex 16); echo "$token" >token; echo "$token,admin,1,system:masters" >tokens.csv
cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: api.crt}}]
users: [{name: test, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
END
cat >admission.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration: {apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: restricted, warn: restricted}}
END
cat >cni/pods.conflist <<END
{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"bridge","bridge":"cni0","isGateway":true,"hairpinMode":true,"ipam":{"type":"host-local","subnet":"10.244.0.0/24","routes":[{"dst":"10.96.0.0/16"}]}}]}
END
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt","io.containerd.snapshotter.v1.aufs","io.containerd.snapshotter.v1.zfs","io.containerd.snapshotter.v1.devmapper","io.containerd.snapshotter.v1.btrfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "$TOOLS/cni"
conf_dir = "$PWD/cni"
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupsPerQOS: false
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
evictionHard: {"memory.available": "0%"}
imageGCHighThresholdPercent: 100
volumePluginDir: /var/lib/flex
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END

run containerd -c containerd.toml
run etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380
run kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.244.0.1 --service-cluster-ip-range 10.96.0.0/16 \
  --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-issuer https://10.96.0.1 --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --kubelet-preferred-address-types InternalIP --admission-control-config-file admission.yaml
soon ctr -n k8s.io images import pause.tar
soon kubectl get --raw /readyz
run ./dns
run kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
  --service-account-private-key-file accounts.key --flex-volume-plugin-dir /var/lib/flex --node-monitor-grace-period 5m
run kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
run kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip 10.244.0.1
run kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr 10.244.0.0/24 --feature-gates KubeletInUserNamespace=true \
  --oom-score-adj 0 --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
soon kubectl wait --for=condition=Ready node/node1 --timeout 0
touch ready
if [[ ${1:-} == --until-end-of-input ]]; then read -r; else wait; fi
