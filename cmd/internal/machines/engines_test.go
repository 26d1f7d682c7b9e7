//go:build linux

package machines

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// composeEnv is the path of a docker-compose program that replaces Debian's.
const composeEnv = "STARLING_MACHINES_COMPOSE"

// An engineSetup is one combination of a container engine and a compose tool.
type engineSetup struct {
	name        string
	command     string // podman or docker
	dockersTool bool   // otherwise the tool is podman-compose
	containerd  bool   // Docker keeps images in the containerd store
}

var engineSetups = []engineSetup{
	{name: "podman-compose", command: "podman"},
	{name: "podman-socket", command: "podman", dockersTool: true},
	{name: "docker", command: "docker", dockersTool: true},
	{name: "docker-containerd", command: "docker", dockersTool: true, containerd: true},
}

// dockerConfig disables the features that a machine lacks the privileges for. Layers cannot be
// stored on the machine's own overlay.
const dockerConfig = `{
  "bridge": "none", "iptables": false, "ip6tables": false, "data-root": "/var/lib/containers/docker",
  "default-ulimits": {"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 1024}},
  "features": {"containerd-snapshotter": %v}
}`

// install configures machines that are off, or skips the test if their tree lacks the programs.
func (e engineSetup) install(s *swarm) {
	s.t.Helper()
	hasDocker := strings.Contains(os.Getenv(moreEnv), "docker.io")
	if e.dockersTool && !hasDocker {
		s.t.Skip("needs " + moreEnv + "='docker.io docker-compose', as in .ci/long")
	}
	if e.containerd && os.Getenv(releaseEnv) == "" {
		s.t.Skip("needs Docker 24 or later: " + releaseEnv + "=trixie, as in .ci/long")
	}
	s.withPodman()
	for _, m := range s.all() {
		if e.command == "docker" {
			write(m, "/etc/docker/daemon.json", fmt.Sprintf(dockerConfig, e.containerd))
			write(m, "/etc/containerd/config.toml", "version = 2\nroot = \"/var/lib/containers/containerd\"\n")
		} else if hasDocker {
			for _, unit := range []string{"docker.service", "docker.socket", "containerd.service"} {
				m.must(os.Symlink("/dev/null", m.Path("/etc/systemd/system/"+unit)))
			}
		}
		if e.command == "podman" && e.dockersTool {
			m.must(os.MkdirAll(m.Path("/etc/systemd/system/sockets.target.wants"), 0o755))
			m.must(os.Symlink("/lib/systemd/system/podman.socket", m.Path("/etc/systemd/system/sockets.target.wants/podman.socket")))
		}
		if tool := os.Getenv(composeEnv); tool != "" && e.dockersTool {
			s.command("", "install", "-D", tool, m.Path("/usr/local/lib/docker/cli-plugins/docker-compose"))
		}
	}
	if e.command == "docker" {
		write(s.laptop, "/usr/local/bin/docker", "#!/bin/sh\nexec sudo /usr/bin/docker \"$@\"\n")
	}
}

// boot switches all machines on, and waits until the engine responds on each.
func (e engineSetup) boot(s *swarm) {
	s.t.Helper()
	s.Boot(s.all()...)
	if e.command == "docker" {
		s.laptop.Start("sudo dockerd") // the laptop has no systemd
	}
	for _, m := range s.all() {
		s.Until(2*time.Minute, e.command+" responds on "+m.Name, func() error {
			_, err := m.Try("sudo " + e.command + " version")
			return err
		})
	}
}
