package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNames(t *testing.T) {
	require.True(t, IsComposeFile("robot/docker-compose.robot.yml"))
	require.False(t, IsComposeFile("composer.yaml"))
}

func TestOtherVariablesAreLeftToRobots(t *testing.T) {
	const service = `
    command: [sh, -c, "echo $$PWD ${SECRET} ${A:-${B:+x}}"]
    environment: ["DOMAIN=${DOMAIN}", SECRET]
    ports: ["${PORT}:80", "${WEB:-8080}:81/udp", "9000-9010:9000-9010"]
    devices: ["${MOTORS:?which port}", "/dev/lidar:/dev/ttyUSB0:rw"]
    volumes: ["${STARLING_DATA}/maps:/maps", "~/calibration:/c:ro", "${BAGS:-/bags}:/bags", "${LOGS}:/logs", "${WHOLE}", "db:/db", /scratch]
    env_file: [/etc/robot.env, {path: "~/more.env", required: false}]
    privileged: "${PRIVILEGED:-false}"
    mem_limit: "${MEMORY}"
`
	t.Setenv("SECRET", "from-the-shell")
	t.Setenv("TAG", "2")
	l := newLaptop(t, files{
		".env":         "\ufeffexport DOMAIN=7 # hall\r\nLOGS=${HOME}/logs\r\n",
		"compose.yaml": "volumes: {db: }\nservices:\n  nav:\n    image: nav:${TAG:-1}" + service,
	})
	findings := l.stage()
	l.equal("services.nav", fmt.Sprintf("%s    pull_policy: never\n    image: %s", service, l.value("services.nav.image")))
	l.equal("x-starling", `{format: 1, fixed: {TAG: "1"}}`)
	require.Contains(t, l.read(".env"), "DOMAIN=7")
	for _, want := range []string{
		"MOTORS: is a required variable", "MEMORY, PORT, SECRET, WHOLE: a value",
		"~/calibration: on a robot under systemd, the home directory", "${HOME}/logs: on a robot", "/bags, /etc/robot.env: this file",
		"${MOTORS}, /dev/lidar: this device", `TAG: is set in this shell, but shell variables are ignored: the release uses "1"`, "name: robot_db",
	} {
		require.Contains(t, findings, want)
	}
}

func TestMountedFilesAreIncludedInTheRelease(t *testing.T) {
	l := newLaptop(t, files{
		".env": "SITE=yard\nMAPS='./my maps'", "my maps/hall.yaml": "hall", "my maps/yard.yaml": "", "a$b/x": "dollar",
		"../shared/urdf": strings.Repeat("x", 2048), "hall.env": "A=1", "conf/a": "conf", "key": "key", "token": "", "sec.json": "{}", "probe": "probe",
		"compose.yaml": `
secrets: {key: {file: key}, token: {file: token}}
services:
  nav:
    image: nav:1
    build: {context: ., secrets: [token]}
    secrets: [key]
    security_opt: ["seccomp:sec.json", "apparmor:unconfined"]
    env_file: ["${SITE}.env", {path: absent.env, required: false}]
    volumes:
      - ${MAPS}/${SITE:-dock}.yaml:/${SITE}.yaml:ro,z
      - ../shared:/shared:ro
      - ${PWD}/a$$b:/dollar
      - ${BOTH:-./new:/new}
      - ${DATA:-./data}:/data
      - {type: bind, source: "${CONF:-conf}", target: /conf, read_only: true}
`})
	l.Env, l.ExtraFiles = map[string]string{"SITE": "hall"}, []string{"./probe", "no/such"}
	for link, target := range map[string]string{"loop": ".", "dangling": "nowhere", "linked": "../key"} {
		require.NoError(t, os.Symlink(target, filepath.Join(l.root, "robot/conf", link)))
	}
	findings := l.stage()
	l.equal("services.nav.volumes", `["SLOT/my maps/hall.yaml:/${SITE}.yaml:ro,z", "SLOT/starling-outside/1/shared:/shared:ro",
"SLOT/a$$b:/dollar", "SLOT/new:/new", "${DATA:-./data}:/data",
{type: bind, source: "SLOT/conf", target: /conf, read_only: true}]`)
	l.equal("services.nav.env_file", `["SLOT/hall.env"]`)
	l.equal("services.nav.security_opt", `["seccomp=SLOT/sec.json", "apparmor:unconfined"]`)
	l.equal("secrets", `{key: {file: "SLOT/key"}}`)
	for _, name := range []string{"my maps/hall.yaml", "a$b/x", "starling-outside/1/shared/urdf", "conf/loop/linked", "key", "sec.json", "probe"} {
		require.NotEmpty(t, l.read(name))
	}
	require.DirExists(t, filepath.Join(l.release, "new"))
	require.NotContains(t, findings, "DATA=")
	require.NoFileExists(t, filepath.Join(l.release, "token"))
	require.NoFileExists(t, filepath.Join(l.release, "my maps/yard.yaml"))
	require.Regexp(t, `\.\./shared: is outside .*\(2(\.0)? KiB\)`, findings)
	for _, want := range []string{"new: does not exist", "a$b: is mounted writable", "secret key: is included in the release", "MAPS=./my maps, SITE=hall: selects"} {
		require.Contains(t, findings, want)
	}
}

func TestFilesAreMergedAsByDocker(t *testing.T) {
	l := newLaptop(t, files{
		".env": "PART=cam\nRATE=30",
		"compose.yaml": "\ufeffversion: '3.7'\r\n" + `
x-usual: &usual {restart: always, ports: ["80:80"], cap_add: [SYS_NICE], stop_grace_period: 1m30s}
include: ["${PART}/compose.yaml"]
services:
  nav:
    <<: *usual
    extends: {file: base/base.yaml, service: base}
    depends_on: [cam]
    environment: {VERSION: 1.10, DEBUG: true}
    volumes: ["/a:/data"]
    devices: ["/dev/a:/dev/motors"]
`,
		"compose.override.yaml": `services: {nav: {cap_add: !reset [], ports: ["80:80/tcp"], volumes: ["${B}:/data"], devices: ["${D}:/dev/motors"]}}`,
		"base/base.yaml":        `services: {base: {image: "nav:1", volumes: ["./conf:/conf:ro", "~/x:/x"]}}`, "base/conf": "base",
		"cam/.env": "TAG=1\nRATE=5\nGAIN='a$b'\nMODE=raw", "cam/lens": "lens",
		"cam/compose.yaml": `services: {cam: {image: "nav:${TAG}", environment: ["R=$RATE", "G=${GAIN:?}", MODE], volumes: ["./lens:/l:ro"]}}`,
	})
	findings := l.stage()
	require.Contains(t, findings, "compose.override.yaml: is merged")
	require.Contains(t, findings, "compose.yaml:10: compose reads 1.10 as 1.1")
	l.equal("services.nav.volumes", `["SLOT/base/conf:/conf:ro", "~/x:/x", "${B}:/data"]`)
	l.equal("services.nav.devices", `["${D}:/dev/motors"]`)
	l.equal("services.nav.ports", `["80:80/tcp"]`)
	l.equal("services.nav.cap_add", `null`)
	l.equal("services.nav.depends_on", `[cam]`)
	l.equal("services.nav.environment", `{VERSION: "1.1", DEBUG: "true"}`)
	l.equal("services.cam.environment", `["R=${RATE}", "G=${GAIN:-a$$b}", "MODE=${MODE-raw}"]`)
	require.Equal(t, "base lens 90", l.read("base/conf")+" "+l.read("cam/lens")+" "+l.read("starling-images/grace.json"))
	first := l.read("compose.yaml")
	l.stage()
	require.Equal(t, first, l.read("compose.yaml"), "builds are reproducible")

	l.write(files{".env": "PART=cam\nCOMPOSE_FILE=compose.yaml:field.yaml", "field.yaml": "services: {nav: {cap_add: [NET_RAW]}}"})
	l.stage()
	l.equal("services.nav.cap_add", `[SYS_NICE, NET_RAW]`)
}

func TestEnvFilesMayUseARobotsVariables(t *testing.T) {
	l := newLaptop(t, files{
		".env":    "TAG=1\nTAG=${TAG}${MORE:-}\nNS=/fleet/${ROBOT:?}\nCAL=./cal/$ROBOT\nLITERAL='$A'\nESCAPED=\"\\$B $$C\"",
		"nav.env": "PORT=${SERIAL:?}", "cal/r7": "", "sub/.env": "TOPIC=/${SITE:-none}",
		"sub/compose.yaml": `services: {cam: {image: "nav:1", command: $TOPIC}}`,
		"compose.yaml": `include: [sub/compose.yaml]
services: {nav: {image: "nav:$TAG", env_file: nav.env, command: $NS $LITERAL $ESCAPED}}`,
	})
	findings := l.stage()
	require.Contains(t, findings, "\nROBOT, SERIAL: a value for this variable;")
	require.Contains(t, findings, "sub/.env: is resolved at build time, so it ignores a robot's values for SITE")
	require.NotContains(t, findings, "otherwise empty")
	l.write(files{"compose.yaml": `services: {nav: {image: "nav:1", volumes: ["${CAL}:/cal"]}}`})
	l.refuses("needs a value for ROBOT")
}

func TestEntriesThatDifferOnRobotsAreKept(t *testing.T) {
	const lists = `devices: ["${LIDAR:-/dev/null}", "${BASE:-/dev/null}"], ports: ["${A:-80}:80", "${B:-80}:80"],
  volumes: ["/1:${A:-/t}", "/2:${B:-/t}"], pull_policy: never`
	l := newLaptop(t, files{"compose.yaml": `services: {nav: {image: "nav:1", ulimits: {rtprio: "${RT:-99}"}, ` + lists + "}}"})
	l.stage()
	l.equal("services.nav", fmt.Sprintf(`{image: %q, ulimits: {rtprio: {soft: "${RT:-99}", hard: "${RT:-99}"}}, %s}`,
		l.value("services.nav.image"), lists))
}

func TestLinksOutOfTheProjectAreListed(t *testing.T) {
	l := newLaptop(t, files{
		"ws/own": "", "../keys/a": "1", "../keys/b": "22", "../shared/maps/hall": "4444",
		"compose.yaml": `services: {nav: {image: "nav:1", volumes: ["./ws:/ws:ro", "./far/maps:/m:ro", "../shared:/s:ro"]}}`,
	})
	for link, target := range map[string]string{"ws/keys": "../../keys", "ws/inside": "own", "far": "../shared"} {
		require.NoError(t, os.Symlink(target, filepath.Join(l.root, "robot", link)))
	}
	findings := l.stage()
	require.Regexp(t, `ws/keys: is a link to \S*/keys, outside the project directory: .*\(3 B\)`, findings)
	require.Regexp(t, `far/maps: is a link to \S*/shared/maps, .*\(4 B\)`, findings)
	require.Equal(t, 2, strings.Count(findings, "is a link"))
}

func TestProfiles(t *testing.T) {
	l := newLaptop(t, files{"compose.yaml": `services:
  nav: {image: "nav:1", depends_on: {viewer: {condition: service_started, required: false}}}
  spare: {image: "nav:1", scale: 0}
  viewer: {image: "nav:${DESK}", profiles: [desk], volumes: ["./${DESK}:/x"]}
  plotter: {extends: viewer}
`})
	require.Contains(t, l.stage(), "plotter, viewer: excluded")
	require.Equal(t, `["nav"]`, l.read("starling-images/services.json"))
	require.NotContains(t, l.read("compose.yaml"), "viewer")
	l.Env = map[string]string{"COMPOSE_PROFILES": "field, desk", "DESK": "1"}
	l.stage()
	require.Equal(t, `["nav","plotter","viewer"]`, l.read("starling-images/services.json"))
	l.equal("services.viewer.profiles", "null")
}

func TestRefusedProjects(t *testing.T) {
	l := newLaptop(t, files{
		"huge": "", "bad.env": "A B=1", "open.env": "A=${B", "doubling.env": "A=x\n" + strings.Repeat("A=$A$A\n", 40),
	})
	require.NoError(t, os.Truncate(filepath.Join(l.root, "robot/huge"), maxReleaseBytes+1))
	nav := func(keys string) string { return `services: {nav: {image: "nav:1", ` + keys + "}}\n" }
	many, bomb := "services:\n", "x-0: &a0 [x]\n"
	for i := range maxServices + 1 {
		many += fmt.Sprintf("  s%d: {image: 'nav:1'}\n", i)
	}
	for i := range 40 {
		bomb += fmt.Sprintf("x-%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for _, c := range [][2]string{
		{"", "empty compose file"},
		{"services: {nav: {image: 'nav:${TAG}'}}", "an image name needs a value for TAG"},
		{"services: {nav: {image: 'nav:${TAG'}}", "invalid interpolation format for services.nav.image"},
		{"services: {nav: {command: x}}", "no image is specified"},
		{"services: {nav: {image: Nav}}", "expected a name such as"},
		{"services:\n  nav:\n\timage: x", "line 3"},
		{nav("privleged: true"), "privleged"},
		{nav("ports: ['eighty:80']"), "eighty"},
		{nav("depends_on: [cam]"), `undefined service "cam"`},
		{nav("volumes: ['db:/db']"), "undefined volume db"},
		{nav("volumes: ['./${SITE}.yaml:/m']"), "needs a value for SITE"},
		{nav("volumes: [{type: volume, source: '${STARLING_DATA}/m', target: /m}]"), `use type "bind"`},
		{nav("volumes: [{type: bind, source: ./none, target: /m}]"), "none does not exist"},
		{nav("env_file: none.env"), "none.env does not exist"},
		{nav("env_file: ."), "is a directory"},
		{nav("env_file: huge"), "too large"},
		{nav("env_file: bad.env"), "bad.env: line 1: key cannot contain a space"},
		{nav("env_file: open.env"), "the value of A has an invalid variable"},
		{nav("env_file: doubling.env"), "exceeds the limit of 4 MiB"},
		{nav("restart: allways"), `restart policy "allways": expected no, always`},
		{nav("volume: []"), "services.nav.volume is not a known key"},
		{nav("profiles: [desk]"), "set COMPOSE_PROFILES"},
		{nav("stop_grace_period: 2h"), "the limit is 1h"},
		{nav("extends: {service: a, file: [x]}"), "extends.nav.file must be a string"},
		{nav("pre_start: [{image: other, command: x}]"), "pre_start with its own image"},
		{nav("") + "models: {m: {model: x}}", "models are not supported"},
		{nav("") + "volumes: {v: {driver_opts: {o: bind, device: '${PWD}/v'}}}", "a volume is kept across releases"},
		{"include: [compose.yaml]", "include cycle"},
		{"include: ['oci://registry.example/x']", "is a remote file"},
		{"include: [huge]", "too large"},
		{nav("volumes: ['./huge:/h']"), "the mounts exceed the limit"},
		{strings.Repeat("#", maxFileBytes+1), "too large"},
		{"x-a: " + strings.Repeat("[", 100) + strings.Repeat("]", 100), "nested more than 64"},
		{many, "the limit is 256"},
		{bomb, "alias"},
	} {
		l.write(files{"compose.yaml": c[0]})
		_, err := l.try()
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80q: want %q, got %v", c[0], c[1], err)
		}
	}
}

func TestPanicOfTheLoaderBecomesAnError(t *testing.T) {
	err := guard(func() error { panic("interface conversion") })
	require.ErrorContains(t, err, "wrong type")
}
