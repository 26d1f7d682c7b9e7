package composefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

var (
	docker       = Tool{Version: Version{5, 5, 1}, EngineVersion: Version{29}}
	debianDocker = Tool{Version: Version{1, 29, 2}, EngineVersion: Version{20, 10, 24}}
	debianPodman = Tool{PodmanCompose: true, Version: Version{1, 0, 3}, Podman: true, EngineVersion: Version{4, 3, 1}}
	newPodman    = Tool{PodmanCompose: true, Version: Version{1, 6}, Podman: true, EngineVersion: Version{5, 4}}
	viaSocket    = Tool{Version: Version{5, 5, 1}, Podman: true, EngineVersion: Version{4, 3, 1}}
)

func write(t *testing.T, text string) string {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"compose.yaml": "x-starling: {format: 1, fixed: {SITE: hall, DOMAIN: '0'}}\n" + text,
		".env":         "DOMAIN=0\nTOPIC=/d${DOMAIN}\nPRICE='$5'", "port.env": "PORT=${SERIAL:?}", "nav.env": "KEY=\"a b\" # secret\nDOMAIN=9",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return filepath.Join(dir, "compose.yaml")
}

func load(t *testing.T, text string) *Project {
	p, err := Load(write(t, text), []string{"DOMAIN=7"}, nil)
	require.NoError(t, err)
	return p
}

// renders checks a part of the rendered file, and returns all files.
func renders(t *testing.T, p *Project, o Options, path, wantYAML string) map[string][]byte {
	t.Helper()
	files, err := p.Render(o)
	require.NoError(t, err)
	var got, want any
	require.NoError(t, yaml.Unmarshal(files[Rendered], &got))
	require.NoError(t, yaml.Unmarshal([]byte(wantYAML), &want))
	require.Equal(t, want, at(got, strings.Split(path, ".")...), path)
	return files
}

func TestVariablesMeanTheSameToEveryTool(t *testing.T) {
	p := load(t, `services: {nav: {environment: [DOMAIN, UNSET, "A=${X:-${TOPIC}} $PRICE"], privileged: "${P:-false}",
  sysctls: {net.x: "1"}, env_file: [nav.env, {path: /no/such, required: false}]}}`)
	const env = `DOMAIN: "7", UNSET: null, A: "/d7 $$5"`
	for tool, want := range map[Tool]string{docker: env + ", KEY: a b", debianPodman: env, newPodman: env + ", KEY: a b", debianDocker: env + ", KEY: a b"} {
		renders(t, p, Options{Tool: tool}, "services.nav.environment", "{"+want+"}")
		renders(t, p, Options{Tool: tool}, "services.nav.privileged", "false")
	}
	raw := load(t, `services: {nav: {env_file: [{path: nav.env, format: raw}]}}`)
	renders(t, raw, Options{Tool: docker}, "services.nav.environment", `{KEY: '"a b" # secret', DOMAIN: "9"}`)
	renders(t, p, Options{Tool: debianPodman}, "services.nav.sysctls", "[net.x=1]")
	renders(t, p, Options{Tool: Tool{Version: Version{1, 25}}}, "version", `"2.4"`)
	files := renders(t, p, Options{Tool: debianPodman}, "services.nav.env_file", "[nav-values.env]")
	require.Equal(t, "KEY=a b\n", string(files["nav-values.env"]))
	require.Equal(t, []string{"DOMAIN"}, p.Overruled())

	_, err := Load(write(t, `services: {nav: {devices: ["${PORT:?}"]}}`), nil, nil)
	require.EqualError(t, err, "the compose file needs PORT: set it with starling config set, or in robot.yaml")
	_, err = Load(write(t, `services: {nav: {tty: $TOPIC}}`), nil, nil)
	require.EqualError(t, err, `nav.tty: expected true or false, not "/d0"`)
	_, err = load(t, `services: {nav: {env_file: [/no/such]}}`).Render(Options{})
	require.EqualError(t, err, "env_file /no/such is missing")
	for _, tool := range []Tool{docker, debianPodman} {
		_, err = load(t, `services: {nav: {env_file: [port.env]}}`).Render(Options{Tool: tool})
		require.ErrorContains(t, err, "needs SERIAL")
	}
}

func TestRestartsAndLogs(t *testing.T) {
	p := load(t, `services:
  a: {restart: always}
  b: {deploy: {restart_policy: {}}, logging: {driver: journald}}
  c: {restart: on-failure, scale: "${N:-0}", logging: {options: {max-size: 1m}}}`)
	renders(t, p, Options{LogBytes: 4096}, "services", `
a: {environment: {}, logging: {driver: json-file, options: {max-size: "4096"}}}
b: {environment: {}, logging: {driver: journald}, deploy: {}}
c: {environment: {}, logging: {driver: json-file, options: {max-size: 1m}}, scale: 0}`)
	require.Equal(t, []string{"a", "b"}, p.AlwaysRestarted())
	require.Equal(t, []string{"a", "b"}, p.Started())
}

func TestRelativeMountsAreInTheRelease(t *testing.T) {
	p := load(t, `services: {a: {volumes: ["${DATA:-./data}:/d:ro", {type: bind, source: "${L:-./logs}", target: /l}]}}`)
	renders(t, p, Options{}, "services.a.volumes", `["`+p.dir+`/data:/d:ro", {type: bind, source: `+p.dir+`/logs, target: /l}]`)
}

func TestRestartLimits(t *testing.T) {
	p := load(t, `services:
  a: {restart: "no"}
  b: {restart: "on-failure:2"}
  c: {restart: "no", deploy: {restart_policy: {max_attempts: 3}}}
  d: {deploy: {restart_policy: {condition: none}}}
  e: {restart: on-failure}
  f: {}`)
	require.Equal(t, map[string]int{"a": 0, "b": 2, "c": 3, "d": 0}, p.RestartLimits())
}

func TestTheLastEntryForATargetApplies(t *testing.T) {
	p := load(t, `services: {a: {ports: ["7:7", "${DOMAIN}:7", "8:7"], volumes: ["/1:/t7", "/2:/u", "/3:/t${DOMAIN}"],
  devices: ["/dev/a:/dev/m7", "/dev/b:r", "/dev/c:r", "/dev/d:/dev/m${DOMAIN}"]}}`)
	renders(t, p, Options{}, "services.a.ports", `["7:7", "8:7"]`)
	renders(t, p, Options{}, "services.a.volumes", `["/3:/t7", "/2:/u"]`)
	renders(t, p, Options{}, "services.a.devices", `["/dev/d:/dev/m7", "/dev/b:/dev/b:r", "/dev/c:/dev/c:r"]`)
}

func TestFormsThatPodmanMisreads(t *testing.T) {
	p := load(t, `volumes: {maps: {external: true}}
services: {a: {healthcheck: {test: [CMD, sh, -c, exit 1]}, volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 01777}}]}}`)
	old := Options{Tool: debianPodman}
	renders(t, p, old, "services.a.healthcheck.test", `[CMD-SHELL, "sh -c 'exit 1'"]`)
	renders(t, p, old, "services.a.volumes", `[{type: tmpfs, target: /t, tmpfs: {mode: "1777"}}]`)
	renders(t, p, old, "volumes.maps.name", "maps")
	renders(t, p, Options{Tool: viaSocket}, "services.a.healthcheck.test", `[CMD-SHELL, "sh -c 'exit 1'"]`)
	for _, tool := range []Tool{newPodman, docker} {
		renders(t, p, Options{Tool: tool}, "services.a.healthcheck.test", `[CMD, sh, -c, exit 1]`)
	}
	p = load(t, `services: {a: {healthcheck: {test: [CMD, /check, --all]}}}`)
	renders(t, p, Options{Tool: viaSocket}, "services.a.healthcheck.test", `[CMD, /check, --all]`)
}

func TestDevicesKeepTheirNames(t *testing.T) {
	link := filepath.Join(t.TempDir(), "lidar")
	require.NoError(t, os.Symlink("/dev/null", link))
	p := load(t, `services:
  a: {devices: [/dev/lidar, "/dev/imu:r", "/dev/a:/dev/b", vendor.example/gpu=all]}
  b: {privileged: true, devices: [`+link+`, "/dev/null:/dev/motors", /dev/zero, /dev/unplugged]}
  c: {privileged: true, devices: ["/dev/null:/dev/motors"], volumes: ["/dev:/dev"]}`)
	renders(t, p, Options{}, "services.a.devices", `["/dev/lidar:/dev/lidar", "/dev/imu:/dev/imu:r", "/dev/a:/dev/b", vendor.example/gpu=all]`)
	renders(t, p, Options{}, "services.b.volumes", `["`+link+":"+link+`", "/dev/null:/dev/motors"]`)
	renders(t, p, Options{}, "services.b.devices", `["/dev/zero:/dev/zero", "/dev/unplugged:/dev/unplugged"]`)
	renders(t, p, Options{}, "services.c.volumes", `["/dev:/dev"]`)
}

func TestAnonymousVolumesGetNames(t *testing.T) {
	p := load(t, `volumes: {own: }
services:
  a: {image: db, volumes_from: ["b:ro"]}
  b: {image: db, volumes: ["own:/own/", /anonymous/, {type: volume, target: /long}], tmpfs: "/run:size=1m"}
  c: {image: db, scale: 2}`)
	o := Options{Volumes: map[string][]string{"db": {"/own", "/run", "/state"}}}
	anonymous, long, state := VolumeName("b", "/anonymous"), VolumeName("b", "/long"), VolumeName("b", "/state")
	renders(t, p, o, "services.b.volumes",
		`["own:/own/", "`+anonymous+`:/anonymous/", {type: volume, target: /long, source: `+long+`}, "`+state+`:/state"]`)
	renders(t, p, o, "services.c.volumes", "null")
	require.ElementsMatch(t, []string{"own", anonymous, long, state}, p.Volumes(o.Volumes))
	require.Equal(t, "b_8a5edab282632443219e051e4ade2d1d5bbc671c781051bf1437897cbdfea0f1", VolumeName("b", "/"),
		"robots have data under these names")
}

func TestStopOrder(t *testing.T) {
	p := load(t, `services:
  vpn: {}
  motors: {network_mode: "service:vpn", stop_grace_period: 9h}
  planner: {depends_on: {motors: {}}, stop_grace_period: "${GRACE:-20s}"}
  ui: {depends_on: [planner, vpn]}
  logger: {links: ["motors:m"]}`)
	require.Equal(t, []StopGroup{
		{[]string{"logger", "ui"}, 0}, {[]string{"planner"}, 20 * time.Second}, {[]string{"motors"}, time.Hour}, {[]string{"vpn"}, 0},
	}, p.StopOrder())
	require.Len(t, load(t, `services: {a: {links: [b]}, b: {links: [a]}}`).StopOrder(), 1)
}

func TestUnsupportedKeys(t *testing.T) {
	const flash = "depends_on: {flash: {condition: service_completed_successfully}}"
	for _, c := range []struct {
		tool       Tool
		keys, want string
	}{
		{debianPodman, `environment: {ipc: x}, runtime: "${R}", oom_kill_disable: false, x-note: a, networks: {a: }, depends_on: [b]`, ""},
		{debianPodman, "ipc: host, pid: host, group_add: [1]", "podman-compose ignores group_add, ipc, pid:"},
		{debianPodman, "networks: {a: {aliases: [x]}}", "ignores networks.aliases:"},
		{debianPodman, "volumes: [{type: bind, bind: {create_host_path: false}}]", "ignores volumes.bind.create_host_path:"},
		{newPodman, "pid: host, group_add: [1], depends_on: {a: {condition: service_healthy}}", ""},
		{newPodman, "ipc: host", "ignores ipc:"},
		{newPodman, "from_the_future: 1", "ignores from_the_future:"},
		{newPodman, flash, "ignores depends_on service_completed_successfully:"},
		{viaSocket, "ipc: host, " + flash, ""},
		{viaSocket, "gpus: [{count: all}], device_cgroup_rules: [x]", "podman ignores device_cgroup_rules, gpus:"},
		{debianDocker, "configs: [a]", "docker-compose ignores configs:"},
		{debianDocker, "volumes: [{type: image}]", "Docker ignores volumes.type=image:"},
		{docker, "volumes: [{type: image}], gpus: [{count: all}], ipc: host", ""},
	} {
		err := load(t, "services: {nav: {"+c.keys+"}}").Unsupported(c.tool)
		if c.want == "" {
			require.NoError(t, err, c.keys)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
	require.NoError(t, load(t, "volumes: {a: {driver: local}}").Unsupported(debianPodman))
	require.ErrorContains(t, load(t, "volumes: {a: {driver_opts: {o: bind}}}").Unsupported(debianPodman), "volumes.driver_opts")
}

func TestInjectedVariablesOverrideThoseOfAService(t *testing.T) {
	p, err := Load(write(t, `services: {nav: {environment: [RATE=1, "MAP=/maps/${MAP}", "SAME=$SAME", "URL=x:${PW}@base"]},
  cam: {volumes: ["/state:/state"]}}`), []string{"RATE=2"}, map[string]string{"MAP": "hall2", "SAME": "s", "PW": "hunter2"})
	require.NoError(t, err)
	o := Options{Tool: docker, Inject: []string{"RATE", "MAP", "SAME", "PW"}, Secrets: []string{"hunter2"}, SettingsFile: "/state/s.json"}
	const same = `RATE: null, SAME: "${STARLING_VALUE_SAME}", PW: "${STARLING_VALUE_PW}"`
	renders(t, p, o, "services.nav.environment", `{`+same+`, MAP: /maps/hall2, URL: "x:hunter2@base"}`)
	renders(t, p, o, "services.cam.environment", `{`+same+`, MAP: "${STARLING_VALUE_MAP}"}`)
	renders(t, p, o, "services.nav.volumes", `["/state/s.json:/state/s.json:ro"]`)
	renders(t, p, o, "services.cam.volumes", `["/state:/state"]`)
	require.Empty(t, p.InjectOptions(docker, o.Inject, "/r"))

	o.Tool = debianPodman
	files := renders(t, p, o, "services.nav.environment", `{MAP: /maps/hall2}`)
	require.Equal(t, "URL=x:hunter2@base\n", string(files["nav-values.env"]))
	renders(t, p, o, "services.nav.env_file", `[nav-values.env]`)
}

func TestValuesReachServicesWithoutTheToolsEnvironment(t *testing.T) {
	p, err := Load(write(t, "secrets: {s: {environment: KEY}}\nservices: {nav: {env_file: [port.env, nav.env]}}"), nil,
		map[string]string{"SERIAL": "tty0", "KEY": "k", "PEM": "a\nb", "LD_PRELOAD": "c\n"})
	require.NoError(t, err)
	renders(t, p, Options{Tool: docker}, "services.nav.environment", `{PORT: tty0, DOMAIN: "9"}`)
	renders(t, p, Options{Tool: docker}, "secrets.s.environment", "STARLING_VALUE_KEY")

	o := Options{Tool: debianPodman, Inject: []string{"KEY", "LD_PRELOAD", "PEM", "SERIAL"}}
	files := renders(t, p, o, "services.nav.environment", `{LD_PRELOAD: "c\n"}`)
	require.Equal(t, "KEY=k\nSERIAL=tty0\n", string(files["settings.env"]))
	require.Equal(t, "DOMAIN=9\nPORT=tty0\n", string(files["nav-values.env"]), "its KEY would override the setting")
	require.Equal(t, map[string]string{"PEM": "a\nb"}, p.ToolVariables(debianPodman))
	require.Equal(t, []string{"--podman-run-args=--env-file='/a b/settings.env' --env=PEM"}, p.InjectOptions(debianPodman, o.Inject, "/a b"))
}
