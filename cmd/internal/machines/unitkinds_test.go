//go:build linux

package machines

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// standIn returns a program that works in units of every type that can be adopted.
func standIn(version string) string {
	return "#!/bin/sh\n[ -z \"$NOTIFY_SOCKET\" ] || systemd-notify --ready\nexec sleep infinity " + version + "\n"
}

// A unitKind is a combination of settings that robot projects use. Its fields hold lines, separated by "; ".
type unitKind struct {
	name          string
	file          string // of the unit; empty means nav.service
	unit, service string
	others        map[string]string // further units, which must all be active before and after an update
	refusal       string
}

const (
	sleeper    = "; [Service]; ExecStart=/bin/sleep 1d"
	background = "; ExecStart=; ExecStart=/bin/sh -c '/opt/nav/run &'"
	groupUnit  = "[Service]; Type=oneshot; RemainAfterExit=yes; ExecStart=/bin/true"
)

var unitKinds = []unitKind{
	{name: "message router", service: "Restart=on-failure"},
	{name: "parent of platform services", service: "RemainAfterExit=yes; User=user; Restart=on-failure; ExecStartPre=/bin/true",
		others: map[string]string{"platform.service": "[Unit]; PartOf=nav.service; After=nav.service" + sleeper}},
	{name: "ROS master", service: "User=user; Restart=on-failure; ExecStart=; ExecStart=/bin/sh -c '. /opt/nav/prepare.sh && exec /opt/nav/run'",
		others: map[string]string{"pilot.service": "[Unit]; Requires=nav.service" + sleeper, "camera.service": "[Unit]; BindsTo=pilot.service; After=pilot.service" + sleeper}},
	{name: "radio link template", file: "nav@.service", unit: "Requires=radios.service; After=radios.service",
		service: "Type=notify; NotifyAccess=all; KillMode=mixed; EnvironmentFile=-/etc/default/nav.%i; ExecStart=; ExecStart=/opt/nav/run %i", others: map[string]string{"radios.service": groupUnit}},
	{name: "device agent", unit: "StartLimitIntervalSec=0", service: "Type=exec; Restart=always; KillMode=mixed; TimeoutSec=240"},
	{name: "server behind a proxy", unit: "Requires=proxy.service; After=proxy.service", service: "Type=exec; ExecStartPost=-/bin/systemctl stop splash.service",
		others: map[string]string{"proxy.service": sleeper}},
	{name: "motion controller", service: "RemainAfterExit=yes; Restart=always; RestartSec=10; User=user"},
	{name: "broker with a watchdog", service: "Type=notify; NotifyAccess=all; WatchdogSec=3min; User=user; RuntimeDirectory=nav; ExecReload=/bin/kill -HUP $MAINPID"},
	{name: "late starter", unit: "After=multi-user.target", service: "Type=idle; User=user; Group=user"},
	{name: "sandbox", unit: "BindsTo=bus.service; After=bus.service", service: "DynamicUser=yes; Restart=always; MemoryDenyWriteExecute=yes; RuntimeDirectory=nav",
		others: map[string]string{"bus.service": groupUnit}},
	{name: "console program", unit: "Conflicts=getty@tty2.service", service: "User=user; Restart=always; ExecStartPre=+/bin/chown user /opt/nav; ExecStopPost=/bin/true"},
	{name: "own stop signal", service: "KillSignal=SIGUSR1; Restart=on-failure; WorkingDirectory=/opt/nav"},
	{name: "compose in the foreground", service: "WorkingDirectory=/opt/nav; ExecStartPre=/bin/sh prepare.sh; ExecStop=/bin/sh prepare.sh"},
	{name: "socket", unit: "Requires=nav.socket", others: map[string]string{"nav.socket": "[Socket]; ListenStream=/run/nav.sock"}},

	{name: "GPIO daemon", service: "Type=forking; ExecStop=/bin/systemctl kill nav" + background, refusal: "Type=forking"},
	{name: "detached container", service: "Type=forking; Restart=always; ExecStartPre=/bin/true; ExecStopPost=/bin/true" + background, refusal: "Type=forking"},
	{name: "daemon with a socket", unit: "Requires=nav.socket", service: "Type=forking" + background, refusal: "Type=forking",
		others: map[string]string{"nav.socket": "[Socket]; ListenStream=/run/nav.sock"}},
	{name: "detached compose", service: "Type=oneshot; RemainAfterExit=yes; WorkingDirectory=/opt/nav" + background, refusal: "Type=oneshot"},
	{name: "hotplug template", file: "nav@.service", service: "Type=oneshot; RemainAfterExit=yes" + background, refusal: "Type=oneshot"},
	{name: "launch script", service: "RemainAfterExit=yes" + background, refusal: "SubState=exited"},
	{name: "timer", others: map[string]string{"nav.timer": "[Timer]; OnCalendar=yearly"}, refusal: "TriggeredBy=nav.timer"},
	{name: "hidden releases", service: "InaccessiblePaths=/var/lib", refusal: "InaccessiblePaths=/var/lib"},
}

// start installs and starts the units, and returns the name of the program's unit and those of all units.
func (k *unitKind) start(r *Machine) (name, all string) {
	install := func(file, lines string) {
		write(r, "/etc/systemd/system/"+file, strings.ReplaceAll(lines, "; ", "\n")+"\n")
	}
	file := cmp.Or(k.file, "nav.service")
	install(file, "[Unit]; "+k.unit+"; [Service]; ExecStart=/opt/nav/run; "+k.service)
	for file, lines := range k.others {
		install(file, lines)
		all += file + " "
	}
	name = strings.Replace(file, "@", "@left", 1)
	r.Run("sudo systemctl daemon-reload && sudo systemctl start " + all + name)
	return name, all + name
}

// TestUnitKinds adopts each kind of unit, updates it and rolls it back, or expects a refusal.
func TestUnitKinds(t *testing.T) {
	s := newSwarm(New(t), 1)
	t.Parallel()
	r := s.robots[0]
	write(r, "/opt/nav/run", standIn("0.9"))
	write(r, "/opt/nav/prepare.sh", ":\n")
	configure(r, "app: {min_healthy: 1s}")
	s.Boot(s.all()...)
	s.found()
	s.laptop.Type("starling voters set laptop --yes")
	write(s.laptop, "/opt/build/run", strings.Replace(standIn("1.0"), "exec ", "[ -e here ] && exec ", 1))
	write(s.laptop, "/opt/build/here", "the release runs in its own directory\n")
	s.shipBy("starling ship /opt/build --version 1.0" + quickly)
	s.over("1.0", "done")
	only := func(version, units string) {
		t.Helper()
		shows(r, "pgrep --list-full --full '^sleep infinity' | cut -d' ' -f4", version)
		shows(r, "systemctl is-active "+units+" | sort -u", "active")
	}
	for _, k := range unitKinds {
		t.Log(k.name)
		name, all := k.start(r)
		if _, err := r.Try("sudo starling adopt " + name); k.refusal != "" {
			require.ErrorContains(t, err, k.refusal)
		} else {
			require.NoError(t, err)
			s.Until(2*time.Minute, "the release is committed", func() error { return runs(r, "1.0") })
			only("1.0", all)
			r.Type("sudo starling rollback --local")
			only("0.9", all)
			r.Run("sudo starling adopt --undo " + name)
		}
		only("0.9", all)
		r.Run("sudo systemctl stop " + all + " && cd /etc/systemd/system && sudo rm -f " + all + " && sudo systemctl reset-failed")
	}

	t.Log("a later drop-in replaces the command")
	name, all := unitKinds[2].start(r)
	r.Run("sudo starling adopt " + name)
	s.arrives("1.0")
	const override = "/etc/systemd/system/nav.service.d/override.conf"
	write(r, override, "[Service]\nExecStart=\nExecStart=/opt/nav/run --verbose\n")
	s.ship("1.1", quickly)
	shows(s.laptop, "starling rollout explain r1 | grep -o -m1 'ExecStart of nav.service was changed'", "ExecStart of nav.service was changed")
	only("1.0", all)
	r.Run("sudo rm " + override)
	s.over("1.1", "done")
	only("1.1", all)

	t.Log("a release crashes in its trial")
	write(s.laptop, "/opt/build/run", "#!/bin/sh\nexit 3\n")
	s.shipBy("starling ship /opt/build --version 1.2" + quickly)
	s.over("1.2", "reverted")
	only("1.1", all)

	t.Log("installs resume after the adoption was undone")
	r.Run("sudo starling adopt --undo " + name + " && sudo sed -i '/^base:/d' /etc/starling/robot.yaml && sudo systemctl restart starlingd")
	shows(r, "sudo starling status -v | grep -o -m1 'nav.service runs this program'", "nav.service runs this program")
	only("0.9", all)
}
