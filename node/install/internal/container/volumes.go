package container

import (
	"context"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/update"
)

// Containers are created anew at each start, so each VOLUME of an image gets a named volume. It is
// removed when neither slot's release uses it. Volumes that a compose file names are never removed.

// imageVolumes returns the VOLUME paths of the images in a folder, by tag.
func imageVolumes(dir string) (map[string][]string, error) {
	configs, err := imageConfigs(dir)
	volumes := map[string][]string{}
	for tag, config := range configs {
		volumes[tag] = config.volumes()
	}
	return volumes, err
}

// imageConfigs returns the configurations of the images in a folder, by tag.
func imageConfigs(dir string) (map[string]imageConfig, error) {
	images, err := imagesIn(dir)
	configs := map[string]imageConfig{}
	for _, image := range images {
		var file struct{ Config imageConfig }
		if err := readDocument(filepath.Join(dir, filepath.Base(image.Config)), &file); err != nil {
			return nil, err
		}
		for _, tag := range image.RepoTags {
			configs[tag] = file.Config
		}
	}
	return configs, err
}

func (c imageConfig) volumes() (paths []string) {
	for target := range maps.Keys(c.Volumes) {
		paths = append(paths, path.Join("/", target))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// containerVolume returns the name of the volume that a single-container release mounts at the
// container path target.
func containerVolume(target string) string {
	return composefile.VolumeName(manifest.ContainerDriver, target)
}

// volumeOptions returns the "run" options that mount a named volume at each of the given paths. It
// skips a path if the existing options already mount something there.
func volumeOptions(project string, paths, options []string) (out []string) {
	mounted := mountTargets(options)
	for _, target := range paths {
		if !slices.Contains(mounted, target) {
			out = append(out, "--volume", project+"_"+containerVolume(target)+":"+target)
		}
	}
	return out
}

func mountTargets(options []string) (targets []string) {
	for i, option := range options {
		flag, value, joined := strings.Cut(option, "=")
		if !joined && strings.HasPrefix(flag, "-v") && flag != "-v" {
			flag, value = "-v", flag[2:]
		} else if !joined && i+1 < len(options) {
			value = options[i+1]
		}
		switch parts := strings.Split(value, ":"); flag {
		case "-v", "--volume":
			targets = append(targets, path.Clean(parts[min(1, len(parts)-1)]))
		case "--tmpfs":
			targets = append(targets, path.Clean(parts[0]))
		case "--mount":
			for field := range strings.SplitSeq(value, ",") {
				if key, target, _ := strings.Cut(field, "="); key == "target" || key == "dst" || key == "destination" {
					targets = append(targets, path.Clean(target))
				}
			}
		}
	}
	return targets
}

// volumesOf returns the volumes of a slot's release, and whether they are known.
func (r *Runtime) volumesOf(s update.Slot) (names []string, known bool) {
	dir := r.slotDir(s)
	if image := ImageIn(dir); image != nil {
		paths, err := imageVolumes(dir)
		for _, target := range paths[image.Tag()] {
			names = append(names, containerVolume(target))
		}
		return names, err == nil
	}
	paths, err := imageVolumes(filepath.Join(dir, manifest.ComposeImages))
	if err != nil { // also a program, or an incomplete slot
		return nil, false
	}
	if c := r.composeReleaseIn(s); c.resolved() {
		return c.project.Volumes(paths), true
	}
	return nil, false
}

// PruneVolumes removes the generated volumes that neither slot's release uses. It removes nothing
// if it cannot determine which volumes are in use.
func (r *Runtime) PruneVolumes(ctx context.Context, committed update.Slot) error {
	a, knownA := r.volumesOf(update.A)
	b, knownB := r.volumesOf(update.B)
	if !knownA || !knownB {
		return nil
	}
	e, err := r.engineOf(ctx, r.slotDir(committed))
	if err != nil {
		return err
	}
	out, err := e.query(ctx, "volume", "ls", "--quiet")
	for volume := range strings.FieldsSeq(out) {
		name, ours := strings.CutPrefix(volume, r.Project()+"_")
		if !ours || !composefile.GeneratedVolume.MatchString(name) || slices.Contains(a, name) || slices.Contains(b, name) {
			continue
		}
		if _, err := e.query(ctx, "volume", "rm", volume); err != nil {
			return err
		}
		r.Log.Info("removed a volume that no installed release uses", "volume", volume)
	}
	return err
}
