//go:build linux

package machines

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestProvisioning sets up one robot with the cloud-init example and one with the Ansible example.
func TestProvisioning(t *testing.T) {
	s := newSwarm(New(t), 2)
	if !strings.Contains(os.Getenv(moreEnv), "ansible-core") {
		t.Skip("needs " + moreEnv + "='cloud-init ansible-core python3-apt', as in .ci/long")
	}
	s.withPackages("1.0.0")
	card, hand := s.robots[0], s.robots[1]
	s.Boot(s.laptop, hand)
	install("1.0.0", s.laptop)
	s.laptop.Run(unlocked + "starling init orchard")
	s.agent()
	s.laptop.Type(s.readme(makeInvite))

	const seed = "/var/lib/cloud/seed/nocloud/"
	write(card, seed+"meta-data", "instance-id: r1\n")
	write(card, seed+"network-config", "config: disabled\n")
	for to, from := range map[string]string{
		card.Path(seed + "user-data"): "../../package/examples/cloud-init.yaml", hand.Path("/opt/ansible.yaml"): "../../package/examples/ansible.yaml",
		card.Path("/boot/firmware/invite.json"): s.laptop.Path("/home/user/invite.json"), hand.Path("/opt/invite.json"): s.laptop.Path("/home/user/invite.json"),
		card.Path("/boot/firmware/starling.deb"): packaged(t, "1.0.0"),
	} {
		s.command("", "install", "-D", from, to)
	}
	s.Boot(card)
	const play = "LC_ALL=C.UTF-8 ansible-playbook -c local -i localhost, /opt/ansible.yaml -e deb=1.0.0.deb -e invite=invite.json"
	require.Contains(t, hand.Run(play), "changed=3")
	require.Contains(t, hand.Run(play), "changed=0")
	shows(card, "ls /boot/firmware", "starling.deb")
	s.laptop.Type("starling bootstrap --voters 1 --yes")
	s.wholeAgain("after both")
}
