package container

import (
	"cmp"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/node/install/internal/command"
	"github.com/starling-swarm/starling/node/install/internal/probe"
	"github.com/starling-swarm/starling/node/update"
)

// healthcheck is what an image says of its own check (moby, image/spec/v1.2.md). Times are in nanoseconds.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

// healthcheckDefault is the interval and the timeout that engines use if the image sets none.
const healthcheckDefault = 30 * time.Second

// containerWatches have the commands among all run in p's container, and its HEALTHCHECK asked, as its image says.
func (r *Runtime) Watches(slot update.Slot, name string, all []probe.Watch) []probe.Watch {
	e, err := r.engine()
	if err != nil {
		return probe.Failing(err)
	}
	inContainer := func(argv []string) probe.Prober {
		return probe.ContainerProbe{Launcher: e.launcher, Argv: append([]string{e.path, "exec", name}, argv...)}
	}
	for i := range all {
		if check, is := all[i].Prober.(probe.ExecProbe); is {
			all[i].Prober = inContainer(check.Argv)
		}
	}
	h := configIn(r.slotDir(slot)).Healthcheck
	var test []string
	switch {
	case len(h.Test) < 2:
		return all // none, or "NONE"
	case h.Test[0] == "CMD-SHELL":
		test = []string{"/bin/sh", "-c", h.Test[1]}
	default:
		test = h.Test[1:]
	}
	return append(all, probe.Watch{
		Name: "healthcheck", Prober: inContainer(test),
		Every: cmp.Or(max(h.Interval, 0), healthcheckDefault), Timeout: cmp.Or(max(h.Timeout, 0), healthcheckDefault),
		FailAfter: max(h.Retries, 0), StartAfter: max(h.StartPeriod, 0),
	})
}

// imageConfig is what an image says of its containers.
type imageConfig struct {
	User        string
	Healthcheck healthcheck
	Volumes     map[string]struct{}
}

// configIn reads that of the container image in a slot. If it cannot, the engine says what is wrong.
func configIn(dir string) imageConfig {
	var file struct{ Config imageConfig }
	if i := ImageIn(dir); i == nil || !filepath.IsLocal(i.Config) || readDocument(filepath.Join(dir, i.Config), &file) != nil {
		return imageConfig{}
	}
	return file.Config
}

// imageAccount is the USER of the image in a slot, if that is a number.
func ImageAccount(dir string) (a command.Account) {
	user, group, _ := strings.Cut(configIn(dir).User, ":")
	a.User = user
	a.UID, _ = command.ParseID(user)
	a.GID, _ = command.ParseID(group)
	return a
}
