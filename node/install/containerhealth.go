package install

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// healthcheck is what an image says of its own check (moby, image/spec/v1.2.md). Times are in nanoseconds.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

// usualHealthcheck is what engines take for what an image leaves out.
var usualHealthcheck = healthcheck{Interval: 30 * time.Second, Timeout: 30 * time.Second, Retries: DefaultFailAfter}

// containerWatches have the commands among all run in p's container, and its HEALTHCHECK asked, as its image says.
func (d *DirSlot) containerWatches(p *process, all []Watch) []Watch {
	e, err := d.engine()
	if err != nil {
		return unwatchable(err)
	}
	for i := range all {
		if command, is := all[i].Prober.(ExecProbe); is {
			all[i].Prober = containerCheck{e, append([]string{"exec", p.container}, command.Argv...)}
		}
	}
	h := configIn(d.SlotDir(p.slot)).Healthcheck
	var test []string
	switch {
	case len(h.Test) < 2:
		return all // none, or "NONE"
	case h.Test[0] == "CMD-SHELL":
		test = []string{"/bin/sh", "-c", h.Test[1]}
	default:
		test = h.Test[1:]
	}
	for _, f := range []struct{ said, usual *time.Duration }{{&h.Interval, &usualHealthcheck.Interval}, {&h.Timeout, &usualHealthcheck.Timeout}} {
		if *f.said <= 0 {
			*f.said = *f.usual
		}
	}
	return append(all, Watch{
		Name: "healthcheck", Prober: containerCheck{e, append([]string{"exec", p.container}, test...)},
		Every: h.Interval, Timeout: h.Timeout, FailAfter: max(h.Retries, 0), StartAfter: max(h.StartPeriod, 0),
	})
}

// A containerCheck runs a command in a container; exit 0 is well.
type containerCheck struct {
	engine *engine
	args   []string
}

// Probe runs it. What it prints says why, wherever it prints that.
func (c containerCheck) Probe(ctx context.Context) error {
	out := &tail{max: MaxStderr}
	err := c.engine.call(ctx, nil, out, out, c.args...)
	if err == nil {
		return nil
	}
	if last := plain(lastLine(string(out.data))); last != "" {
		return fmt.Errorf("%w: %s", err, last)
	}
	return err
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
	if i := containerIn(dir); i == nil || !filepath.IsLocal(i.Config) || readDocument(filepath.Join(dir, i.Config), &file) != nil {
		return imageConfig{}
	}
	return file.Config
}

// imageAccount is the USER of the image in a slot, if that is a number.
func imageAccount(dir string) (a account) {
	user, group, _ := strings.Cut(configIn(dir).User, ":")
	a.user = user
	a.uid, _ = idOf(user)
	a.gid, _ = idOf(group)
	return a
}
