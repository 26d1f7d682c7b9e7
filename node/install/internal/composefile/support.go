package composefile

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Version is major, minor and patch. The zero Version is unknown.
type Version [3]int

var versionPattern = regexp.MustCompile(`(\d{1,6})\.(\d{1,6})(?:\.(\d{1,6}))?`)

// ParseVersion returns the first version number in text.
func ParseVersion(text string) (v Version) {
	if m := versionPattern.FindStringSubmatch(text); m != nil {
		for i := range v {
			v[i], _ = strconv.Atoi(m[i+1]) // a missing patch number is 0
		}
	}
	return v
}

// Before reports whether v is older than w. A development build, which has no version number,
// counts as up to date.
func (v Version) Before(w Version) bool {
	return w == never || v != Version{} && slices.Compare(v[:], w[:]) < 0
}

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2]) }

// A Tool describes a compose tool and the engine behind it.
type Tool struct {
	PodmanCompose bool // otherwise it is Docker's tool
	Version       Version
	Podman        bool // otherwise the engine is Docker
	EngineVersion Version
}

// never is the placeholder version under which a supportTable lists the keys that no known version
// supports.
var never = Version{-1}

// A supportTable lists keys under the first version known to honour them. An entry also covers the
// keys below it, unless a longer entry matches.
type supportTable map[Version]string

func (t supportTable) lookup(key string) (entry string, since Version) {
	for version, entries := range t {
		for e := range strings.FieldsSeq(entries) {
			if within(key, e) && len(e) > len(entry) {
				entry, since = e, version
			}
		}
	}
	return entry, since
}

// podmanCompose lists the keys that podman-compose supports, by version. It silently ignores keys
// that it does not know, so unlisted keys count as unsupported. The versions are from
// podman_compose.py at its tags up to 1.6.0. Keys that Starling implements itself are listed under
// the oldest version.
var podmanCompose = supportTable{
	{0, 0, 1}: `annotations build cap_add cap_drop command container_name cpu_shares cpus depends_on
		deploy.replicas deploy.resources.limits.cpus deploy.resources.limits.memory
		deploy.resources.reservations.memory deploy.restart_policy devices entrypoint env_file
		environment expose extends extra_hosts healthcheck hostname image init labels links logging
		mem_limit mem_reservation networks ports privileged pull_policy read_only restart scale secrets
		security_opt shm_size stdin_open stop_grace_period stop_signal sysctls tmpfs tty ulimits user
		volumes working_dir /networks.attachable /networks.driver=bridge /networks.external
		/networks.labels /networks.name /secrets.external /secrets.file /secrets.name
		/volumes.driver=local /volumes.external /volumes.labels /volumes.name`,
	{1, 0, 3}: `/networks.internal`,
	{1, 0, 6}: `dns dns_opt dns_search group_add healthcheck.disable mac_address network_mode
		networks.aliases networks.ipv4_address networks.ipv6_address platform userns_mode
		/networks.driver /networks.driver_opts /networks.ipam.config /volumes.driver /volumes.driver_opts`,
	{1, 1, 0}: `links=alias pid profiles runtime /networks.enable_ipv6`,
	{1, 2, 0}: `deploy.resources.reservations.devices volumes.bind.selinux /networks.ipam.driver`,
	{1, 3, 0}: `depends_on.condition=service_healthy device_cgroup_rules networks.mac_address`,
	{1, 4, 0}: `cpuset deploy.resources.limits.pids pids_limit`,
	{1, 6, 0}: `healthcheck.start_interval volumes.bind.create_host_path volumes.type=image
		volumes.image.subpath volumes.volume.subpath`,
	// It waits for a service to end, but does not check its exit status.
	never: `depends_on.condition=service_completed_successfully env_file.format networks.driver_opts
		networks.gw_priority networks.interface_name networks.link_local_ips networks.priority
		pid=service volumes.bind.recursive volumes.volume /networks.ipam.config.aux_addresses`,
}

// podmanEngine lists what podman-compose can do only with a recent podman.
var podmanEngine = supportTable{{4, 6, 0}: `depends_on.condition=service_healthy`}

// podmanSocket lists what podman's Docker API ignores (pkg/api/handlers/compat/containers_create.go
// in 4.3.1, 4.9.5 and 5.4.2).
var podmanSocket = supportTable{
	{4, 9, 0}: `device_cgroup_rules`,
	{5, 4, 0}: `annotations`,
	never: `cgroup deploy.resources.reservations.devices domainname gpus healthcheck.start_interval
		networks.gw_priority networks.interface_name runtime volumes.bind.recursive volumes.type=image
		volumes.volume.subpath`,
}

// dockerEngine lists the keys that need a Docker Engine newer than 20.10. The versions are from the
// Engine API's version history.
var dockerEngine = supportTable{
	{24, 0, 0}: `annotations`,
	{25, 0, 0}: `healthcheck.start_interval networks.mac_address volumes.bind.recursive`,
	{26, 0, 0}: `volumes.volume.subpath`,
	{28, 0, 0}: `networks.gw_priority networks.interface_name volumes.type=image /networks.enable_ipv4`,
}

// dockerCompose lists the keys that docker-compose 1.x accepts but ignores. Keys that it does not
// know are not listed, because Docker's tools reject those themselves; see RecentKeys.
var dockerCompose = supportTable{
	{1, 27, 0}: `deploy`,
	{1, 28, 0}: `deploy.resources.reservations.devices`,
	{2, 0, 0}:  `configs`,
}

// Unsupported returns an error that names the project's keys that t would ignore, or nil. The error
// text is short enough for a health report.
func (p *Project) Unsupported(t Tool) error {
	type layer struct {
		name    string
		version Version
		table   supportTable
		remedy  string
	}
	layers := []layer{{"docker-compose", t.Version, dockerCompose, "upgrade it"}, {"Docker", t.EngineVersion, dockerEngine, "upgrade it"}}
	if t.PodmanCompose {
		const remedy = "needs docker-compose and podman.socket"
		layers = []layer{{"podman-compose", t.Version, podmanCompose, remedy}, {"podman", t.EngineVersion, podmanEngine, remedy}}
	} else if t.Podman {
		layers[1] = layer{"podman", t.EngineVersion, podmanSocket, "needs Docker"}
	}
	for i, l := range layers {
		var ignored []string
		for _, key := range p.Keys() {
			entry, since := l.table.lookup(key)
			if entry == "" && t.PodmanCompose && i == 0 {
				entry, since = key, never
			}
			if l.version.Before(since) {
				ignored = append(ignored, strings.TrimPrefix(strings.Replace(entry, ".condition=", " ", 1), "/"))
			}
		}
		if len(ignored) > 0 {
			return fmt.Errorf("%s ignores %s: %s", l.name, strings.Join(slices.Compact(ignored), ", "), l.remedy)
		}
	}
	return nil
}

// recentKeys were added to the compose specification after docker-compose 1.29.
var recentKeys = strings.Fields(`annotations attach cgroup depends_on.required depends_on.restart
	deploy.resources.limits.pids env_file.format gpus healthcheck.start_interval label_file
	networks.driver_opts networks.gw_priority networks.interface_name networks.mac_address
	networks.use_service_name_alias ports.app_protocol ports.host_ip ports.name post_start pre_start
	pre_stop umask use_api_socket uts volumes.bind.create_host_path volumes.bind.recursive
	volumes.bind.selinux volumes.tmpfs.mode volumes.type=image volumes.volume.labels
	volumes.volume.subpath /configs.content /configs.environment /networks.enable_ipv4
	/secrets.environment`)

// RecentKeys returns the project's keys that some versions of Docker Compose reject.
func (p *Project) RecentKeys() []string {
	return slices.DeleteFunc(slices.Clone(recentKeys), func(key string) bool { return !p.Uses(key) })
}

// DockerInfo is part of the output of "docker info".
type DockerInfo struct {
	ServerVersion string
	Runtimes      map[string]struct{}
	// Docker discards a limit that the kernel cannot enforce.
	MemoryLimit, SwapLimit, PidsLimit, CPUCfsQuota, CPUShares, CPUSet *bool
}

// UnsupportedBy is like Unsupported, but checks the project against the configuration of a Docker
// daemon, which info describes.
func (p *Project) UnsupportedBy(info DockerInfo) error {
	for _, name := range p.names() {
		runtime := as[string](p.service(name)["runtime"])
		_, configured := info.Runtimes[runtime]
		if runtime != "" && !configured && info.Runtimes != nil && !strings.HasPrefix(runtime, "io.containerd.") {
			return fmt.Errorf("runtime %s is not installed in Docker", runtime)
		}
	}
	for _, limit := range []struct {
		enforced *bool
		keys     string
	}{
		{info.MemoryLimit, "mem_limit deploy.resources.limits.memory"}, {info.SwapLimit, "memswap_limit"},
		{info.PidsLimit, "pids_limit deploy.resources.limits.pids"}, {info.CPUShares, "cpu_shares"},
		{info.CPUCfsQuota, "cpus cpu_quota deploy.resources.limits.cpus"}, {info.CPUSet, "cpuset"},
	} {
		for key := range strings.FieldsSeq(limit.keys) {
			if limit.enforced != nil && !*limit.enforced && p.Uses(key) {
				return fmt.Errorf("%s cannot be enforced: enable its cgroup controller", key)
			}
		}
	}
	return nil
}

// Keys returns the compose keys that the project sets, sorted. A service's keys are paths without
// service names and list indexes, such as "healthcheck.retries". Top-level keys start with "/", as
// in "/volumes.driver". If a tool's support for a key depends on its value, the value is appended,
// as in "volumes.type=image".
func (p *Project) Keys() []string {
	keys := keySet{}
	for _, name := range p.names() {
		for key, value := range p.service(name) {
			keys.add(key, value)
		}
	}
	for _, kind := range []string{"volumes", "networks", "configs", "secrets"} {
		for _, resource := range as[object](p.model[kind]) {
			keys.add("/"+kind, resource)
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// freeForm lists the keys whose subkeys are chosen by the user and not defined by the compose
// specification.
var freeForm = strings.Fields("annotations aux_addresses build driver_opts environment extends extra_hosts " +
	"labels options storage_opt sysctls ulimits")

// valued are the keys whose support depends on their value.
var valued = strings.Fields("depends_on.condition pid volumes.type /networks.driver /volumes.driver")

type keySet map[string]bool

func (keys keySet) add(path string, value any) {
	key := path[strings.LastIndex(path, ".")+1:]
	if strings.HasPrefix(key, "x-") {
		return
	}
	switch value := value.(type) {
	case nil:
	case []any:
		for _, item := range value {
			keys.add(path, item)
		}
	case object:
		keys.addObject(path, value, slices.Contains(freeForm, key))
	case bool:
		onByDefault := key == "create_host_path" || key == "attach" || key == "enable_ipv4" || key == "required"
		if value != onByDefault {
			keys[path] = true
		}
	case string:
		if slices.Contains(valued, path) {
			kind, _, _ := strings.Cut(value, ":")
			path += "=" + kind
		} else if path == "links" && strings.Contains(value, ":") {
			path += "=alias"
		}
		if value != "" {
			keys[path] = true
		}
	default:
		keys[path] = true
	}
}

func (keys keySet) addObject(path string, o object, opaque bool) {
	for name, child := range o {
		switch {
		case opaque:
			keys[path] = true
		case path == "depends_on" || path == "networks":
			for key, value := range as[object](child) {
				keys.add(path+"."+key, value)
			}
		default:
			keys.add(path+"."+name, child)
		}
	}
}

// within reports whether key equals parent or is nested in parent.
func within(key, parent string) bool {
	rest, ok := strings.CutPrefix(key, parent)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '=')
}

// Uses reports whether a service sets key, or a key below it.
func (p *Project) Uses(key string) bool {
	return slices.ContainsFunc(p.Keys(), func(k string) bool { return within(k, key) })
}
