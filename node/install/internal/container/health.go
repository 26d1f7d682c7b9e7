package container

import (
	"cmp"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/install/installtypes"
	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/composefile"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/update"
)

// healthcheck is an image's HEALTHCHECK (moby, image/spec/v1.2.md). Times are in nanoseconds.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

// healthcheckDefault is the interval and the timeout that engines use if the image sets none.
const healthcheckDefault = 30 * time.Second

// Watches returns the probes for a single-container release. The result starts with the given
// probes, whose commands are changed to run inside the named container. A probe for the image's
// HEALTHCHECK follows them. commandOf returns the command of a probe, or nil.
func (r *Runtime) Watches(slot update.Slot, name string, all []installtypes.Watch, commandOf func(installtypes.Prober) []string) []installtypes.Watch {
	e, err := r.engine()
	if err != nil {
		return probe.Failing(err)
	}
	inContainer := func(argv []string) installtypes.Prober {
		words := []string{e.path, "exec"}
		for _, variable := range probe.NoProxy { // the engines pass the host's proxy to containers
			words = append(words, "--env", variable)
		}
		return probe.ContainerProbe{Launcher: e.launcher, Argv: append(append(words, name), argv...)}
	}
	for i := range all {
		if argv := commandOf(all[i].Prober); argv != nil {
			all[i].Prober = inContainer(argv)
		}
	}
	h := configIn(r.slotDir(slot)).Healthcheck
	var test []string
	switch {
	case len(h.Test) < 2:
		return all // absent, or "NONE"
	case h.Test[0] == "CMD-SHELL":
		test = []string{"/bin/sh", "-c", h.Test[1]}
	default:
		test = h.Test[1:]
	}
	return append(all, installtypes.Watch{
		Name: "healthcheck", Prober: inContainer(test),
		Every: cmp.Or(max(h.Interval, 0), healthcheckDefault), Timeout: cmp.Or(max(h.Timeout, 0), healthcheckDefault),
		FailAfter: max(h.Retries, 0), StartAfter: max(h.StartPeriod, 0),
	})
}

// imageConfig is the part of an image's configuration that is used here.
type imageConfig struct {
	composefile.Image
	User        string
	Healthcheck healthcheck
	Volumes     map[string]struct{}
}

// configIn reads the configuration of the image in a slot. On failure it returns the zero value and
// leaves reporting the problem to the engine.
func configIn(dir string) imageConfig {
	var file struct{ Config imageConfig }
	if i := ImageIn(dir); i == nil || !filepath.IsLocal(i.Config) || readDocument(filepath.Join(dir, i.Config), &file) != nil {
		return imageConfig{}
	}
	return file.Config
}

// ImageAccount returns the USER of the image in a slot. The IDs are set only if they are numeric.
func ImageAccount(dir string) (a command.Account) {
	user, group, _ := strings.Cut(configIn(dir).User, ":")
	a.User = user
	a.UID, _ = command.ParseID(user)
	a.GID, _ = command.ParseID(group)
	return a
}
