package composefile

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// VolumeName returns the name of the volume that a service mounts at the container path target. The
// container engine prefixes this name with the project's name and an underscore. podman-compose
// names anonymous volumes in the same way, so the data in those volumes is preserved.
func VolumeName(service, target string) string {
	return fmt.Sprintf("%s_%x", service, sha256.Sum256([]byte(target)))
}

// GeneratedVolume matches the results of VolumeName.
var GeneratedVolume = regexp.MustCompile(`_[0-9a-f]{64}$`)

// Volumes returns the names of the project's volumes, including those that Render adds.
func (p *Project) Volumes(ofImage map[string][]string) []string {
	out := &Project{model: as[object](mapStrings(p.model, strings.Clone))}
	out.removeDuplicates()
	out.nameVolumes(ofImage)
	return sortedKeys(out.model["volumes"])
}

// nameVolumes replaces anonymous volumes with named volumes, which outlive their containers. It
// also adds named volumes for the paths that images declare with VOLUME. The volumes of a service
// with replicas stay anonymous, because replicas must not share a volume.
func (p *Project) nameVolumes(ofImage map[string][]string) {
	mounted := map[string][]string{} // targets by service
	for _, group := range slices.Backward(p.StopOrder()) {
		for _, name := range group.Services {
			s := p.service(name)
			mounted[name] = targets(s)
			for _, other := range beforeColons(s["volumes_from"]) {
				mounted[name] = append(mounted[name], mounted[other]...)
			}
			if replicas(s) > 1 {
				continue
			}
			for _, target := range ofImage[as[string](s["image"])] {
				if target = path.Join("/", target); !slices.Contains(mounted[name], target) {
					s["volumes"], mounted[name] = append(as[[]any](s["volumes"]), target), append(mounted[name], target)
				}
			}
			p.nameAnonymous(name)
		}
	}
}

func (p *Project) nameAnonymous(service string) {
	declare := func(target string) string {
		name := VolumeName(service, path.Clean(target))
		child(child(p.model, "volumes"), name)
		return name
	}
	mounts := as[[]any](p.service(service)["volumes"])
	for i, mount := range mounts {
		if short, ok := mount.(string); ok && !strings.Contains(short, ":") {
			mounts[i] = declare(short) + ":" + short
		} else if long := as[object](mount); long["type"] == "volume" && as[string](long["source"]) == "" {
			long["source"] = declare(as[string](long["target"]))
		}
	}
}

// targets returns the clean paths at which a service mounts something.
func targets(s object) []string {
	all := beforeColons(s["tmpfs"])
	for i := range all {
		all[i] = path.Clean(all[i])
	}
	for _, mount := range as[[]any](s["volumes"]) {
		all = append(all, target(mount))
	}
	return all
}

// target returns the clean path of a mount in the container.
func target(mount any) string {
	parts := strings.Split(as[string](mount), ":")
	return path.Clean(parts[min(1, len(parts)-1)] + as[string](at(mount, "target")))
}

// covered reports whether the container path file is at or below one of the mount points of the
// service s.
func covered(s object, file string) bool {
	return slices.ContainsFunc(targets(s), func(target string) bool { return strings.HasPrefix(file+"/", target+"/") })
}
