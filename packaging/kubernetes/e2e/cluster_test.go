//go:build linux

package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// outsideID is the unprivileged user and group of the cluster's root.
	outsideID = 700000
	checkout  = "../../.."
)

// released is the commit of the last release, whose chart and programs are upgraded.
func released() string {
	commits := strings.Fields(string(must(os.ReadFile(checkout + "/internal/testing/released/commits.txt"))))
	return commits[len(commits)-1]
}

// TestMain also makes this binary the cluster's DNS server, and the process that holds
// the namespaces of a pod.
func TestMain(m *testing.M) {
	switch filepath.Base(os.Args[0]) {
	case "dns":
		fmt.Fprintln(os.Stderr, serveDNS())
		os.Exit(1)
	case "pause":
		stop := make(chan os.Signal, 1)
		signal.Notify(stop, syscall.SIGTERM)
		<-stop
	default:
		m.Run()
	}
}

// runInCluster runs this test again in the namespaces of a cluster. With KEEP, the
// cluster lives in that folder, outlasts the test, and is used again by the next one.
func runInCluster(t *testing.T, tools string) {
	if _, err := os.Stat("/sys/fs/cgroup/memory"); err != nil || os.Getuid() != 0 {
		t.Fatal("The test needs cgroup v1, and root to map the IDs of a user namespace.")
	}
	dir, keep := os.LookupEnv("KEEP")
	if !keep {
		// The parent of t.TempDir is closed to other users.
		dir = must(os.MkdirTemp("", "binnacle-kubernetes-"))
		t.Cleanup(func() { os.RemoveAll(dir) })
	}
	dir = must(filepath.Abs(dir))
	path := tools + "/bin:" + dir + "/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	for _, program := range strings.Fields(`etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet
		kubectl helm containerd ctr runc nft ip nsenter openssl jq ` + tools + "/cni/bridge") {
		if exec.Command("env", "PATH="+path, "which", program).Run() != nil {
			t.Fatalf("%s is missing. Run scripts/install-kubernetes, which installs Kubernetes, Helm, etcd, containerd, runc, nftables and the CNI plugins.", program)
		}
	}
	env := []string{"PATH=" + path, "HOME=" + dir, "TOOLS=" + tools, "KUBECONFIG=" + dir + "/kubeconfig", "BINNACLE_IN_CLUSTER=1"}
	prepare(t, dir)

	pid := keptCluster(dir)
	if pid == "" {
		pid = startCluster(t, dir, env, keep)
	}
	if keep {
		t.Logf("The cluster stays. Enter it with `nsenter -a -w -t %s env %s bash`, and end it with `kill %[1]s`.", pid, strings.Join(env[:4], " "))
		env = append(env, "KEEP=1")
	}
	test := exec.Command("nsenter", append([]string{"--all", "--wd", "--target", pid, "./test"}, os.Args[1:]...)...)
	test.Env, test.Stdout, test.Stderr = env, os.Stdout, os.Stderr
	if err := test.Run(); err != nil {
		t.Errorf("the test in the cluster: %v", err)
	}
}

// prepare puts all that the test needs into dir, because the cluster's user may be
// unable to read the checkout.
func prepare(t *testing.T, dir string) {
	self := must(os.Executable())
	run(t, "sh", "-ec", `mkdir -p "$0"; chmod 755 "$0"; rm -rf "$0"/chart "$0"/released "$0"/bin; mkdir "$0"/released "$0"/bin
		cp -rL cluster.sh ../chart ../*.yaml "$1"/docs/tasks/check-deploy.md "$0"; cp "$1"/bin/binnacle "$0"/bin; cp -f "$2" "$0"/test; cp -f "$2" "$0"/dns; cp -f "$2" "$0"/pause
		source=$(mktemp -d); git -C "$1" archive "$3" | tar -x -C "$source"
		cp -rL "$source"/packaging/kubernetes/chart/. "$0"/released; rm -r "$source"`, dir, checkout, self, released())
	programs := []string{"binnacle", "binnacle-manager", "binnacle-gateway"}
	writeImage(t, dir+"/pause.tar", dir, []string{"pause"}, "test")
	writeImage(t, dir+"/current.tar", checkout+"/bin", programs, "test")
	writeImage(t, dir+"/stock.tar", checkout+"/bin", []string{"stockgateway"}, "test")
	writeImage(t, dir+"/released.tar", checkout+"/bin/"+released(), programs, "released")
	run(t, "sh", "-ec", `cd "$0"; chown "$1:$1" . *.tar; chown -R "$1:$1" cluster.sh chart released bin test dns *.yaml`, dir, strconv.Itoa(outsideID))
}

// writeImage writes an image with the programs of a folder, under the name of each.
func writeImage(t *testing.T, file, from string, programs []string, tag string) {
	dir := t.TempDir()
	run(t, "tar", append([]string{"-cf", dir + "/layer.tar", "-C", from, "--mode=755"}, programs...)...)
	var names []string
	for _, p := range programs {
		names = append(names, "localhost/"+p+":"+tag)
	}
	write(t, dir+"/config.json", object{
		"os": "linux", "architecture": strings.TrimSpace(run(t, "go", "env", "GOARCH")),
		"config": object{"Entrypoint": []string{"/" + programs[0]}, "Env": []string{"PATH=/"}},
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(must(os.ReadFile(dir+"/layer.tar"))))}},
	})
	write(t, dir+"/manifest.json", []object{{"Config": "config.json", "Layers": []string{"layer.tar"}, "RepoTags": names}})
	run(t, "tar", "-cf", file, "-C", dir, "manifest.json", "config.json", "layer.tar")
}

// keptCluster returns the ID of process 1 of the cluster that runs in dir, if any.
func keptCluster(dir string) string {
	pid, _ := os.ReadFile(dir + "/pid")
	if cwd, _ := os.Readlink("/proc/" + string(pid) + "/cwd"); cwd != dir {
		return ""
	}
	return string(pid)
}

// startCluster returns the ID of process 1 of a new cluster. All else ends with it.
func startCluster(t *testing.T, dir string, env []string, keep bool) string {
	run(t, "rm", "-rf", dir+"/ready", dir+"/lib", dir+"/log", dir+"/volumes")
	log := must(os.Create(dir + "/cluster.log"))
	defer log.Close()
	ids := []syscall.SysProcIDMap{{ContainerID: 0, HostID: outsideID, Size: 65536}}
	cluster := exec.Command("bash", "cluster.sh")
	cluster.Dir, cluster.Env, cluster.Stdout, cluster.Stderr = dir, env, log, log
	cluster.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID |
			syscall.CLONE_NEWCGROUP | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
		Credential: &syscall.Credential{Uid: 0, Gid: 0},
		Setsid:     true,
	}
	if !keep {
		// Process 1 of a namespace cannot use Pdeathsig, so it ends when its input closes.
		cluster.Args = append(cluster.Args, "--until-end-of-input")
		must(cluster.StdinPipe())
	}
	if err := cluster.Start(); err != nil {
		t.Fatalf("start the cluster: %v", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cluster.Wait(); close(ended) }()
	if !keep {
		t.Cleanup(func() { cluster.Process.Kill(); <-ended })
	}
	for {
		select {
		case err := <-ended:
			t.Fatalf("the cluster did not start: %v\n%s", err, must(os.ReadFile(log.Name())))
		case <-time.After(time.Second):
		}
		if _, err := os.Stat(dir + "/ready"); err == nil {
			pid := strconv.Itoa(cluster.Process.Pid)
			if err := os.WriteFile(dir+"/pid", []byte(pid), 0o644); err != nil {
				t.Fatal(err)
			}
			return pid
		}
	}
}
