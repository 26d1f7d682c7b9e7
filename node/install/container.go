package install

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/durable"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/update"
)

// A payload may be a container: then podman or docker runs it, from an image that lies in the slot as
// any other does. Its first process stands in the pid file, and its end is waited for like a program's.

// Capabilities are those of two directories and a link, and containers where an engine is here.
func (d *DirSlot) Capabilities() Capabilities {
	c := d.slots.Capabilities()
	_, err := d.engine()
	c.Container = err == nil
	_, _, err = d.composer()
	c.Compose = err == nil
	return c
}

// contained reports whether either slot holds a container: else no engine is asked anything.
func (d *DirSlot) contained() bool {
	return containerIn(d.SlotDir(update.A)) != nil || containerIn(d.SlotDir(update.B)) != nil
}

// hostedName is how systemd, or the engine, calls the payload: "starling-nav-3fa9c1".
func (d *DirSlot) hostedName() string { return "starling-" + placeName(d.component, d.dir) }

// containerArgs is the command that starts the payload: as people run containers on robots, with the
// network of the machine, and the folders that every payload has.
func (d *DirSlot) containerArgs(dir string, i *containerImage, words []string, p Payload) []string {
	args := []string{"run", "--detach", "--name", d.hostedName(), "--label", "starling=" + d.dir,
		"--log-driver", "json-file", "--log-opt", "max-size=" + strconv.FormatInt(d.cfg.LogBytes, 10)}
	if !slices.ContainsFunc(d.cfg.ContainerOptions, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return name == "--network" || name == "--net"
	}) {
		args = append(args, "--network", "host")
	}
	for _, folder := range []string{d.cfg.Data, d.cfg.Cache} {
		args = append(args, "--volume", folder+":"+folder)
	}
	for _, kv := range append(slices.Clone(d.cfg.Env), d.facts(dir, p)...) {
		args = append(args, "--env", kv)
	}
	return append(append(append(args, d.cfg.ContainerOptions...), i.tag()), words...)
}

// startContainer starts the payload from the image in its slot.
func (d *DirSlot) startContainer(ctx context.Context, dir string, i *containerImage, words []string, pl Payload) (*process, error) {
	e, err := d.engine()
	if err != nil {
		return nil, err
	}
	if !e.knows(ctx, i.tag()) { // Install has given it the image, and it has lost it
		if err := e.load(ctx, dir, []containerImage{*i}); err != nil {
			return nil, err
		}
	}
	if _, err := e.ask(ctx, d.containerArgs(dir, i, words, pl)...); err != nil {
		return nil, err
	}
	p, err := d.containerProcess(ctx, e)
	if err != nil {
		return nil, err
	}
	p.slot = pl.Slot
	if !p.alive() { // it names nobody
		return p, nil
	}
	if err := d.writePid(p); err != nil { // the engine knows it as well
		d.log.Warn("pid file not written; the payload runs, and is found without it", "err", err)
	}
	return p, nil
}

// containerProcess is the first process of the payload's container, which may have ended.
func (d *DirSlot) containerProcess(ctx context.Context, e *engine) (*process, error) {
	out, err := e.ask(ctx, "inspect", "--format", "{{.State.Pid}}", d.hostedName())
	if err != nil {
		return nil, err
	}
	pid, err := strconv.Atoi(out)
	if err != nil {
		return nil, fmt.Errorf("the container's process is %q", out)
	}
	started, _ := lookAt(pid)
	p := newProcess(pid, started, update.A, nil)
	p.container = d.hostedName()
	return p, nil
}

// findContainer adopts a container that no pid file names.
func (d *DirSlot) findContainer(ctx context.Context) *process {
	if !d.contained() {
		return nil
	}
	e, err := d.engine()
	if err != nil {
		return nil // it cannot run then
	}
	p, err := d.containerProcess(ctx, e)
	if err != nil || !p.alive() {
		return nil
	}
	tag, err := e.ask(ctx, "inspect", "--format", "{{.Config.Image}}", p.container)
	if err != nil {
		return nil
	}
	for _, s := range []update.Slot{update.A, update.B} {
		if i := containerIn(d.SlotDir(s)); i != nil && i.tag() == tag {
			p.slot = s
		}
	}
	if err := d.writePid(p); err != nil {
		d.log.Warn("pid file not written", "err", err)
	}
	return p
}

// stopContainer ends the payload's container, if there is one, and removes it.
func (d *DirSlot) stopContainer(ctx context.Context) error {
	e, err := d.engine()
	if err != nil {
		return nil // none runs then
	}
	name := d.hostedName()
	if there, err := e.ask(ctx, "ps", "--all", "--quiet", "--filter", "name=^"+name+"$"); err != nil || there == "" {
		return err
	}
	grace := int(d.cfg.Grace.Seconds())
	if _, err := e.run(ctx, d.cfg.Grace+engineTimeout, nil, "stop", "--time", strconv.Itoa(grace), name); err != nil {
		return err
	}
	if err := d.keepOutput(ctx, e, name); err != nil {
		d.log.Warn("the container's output is lost with it", "err", err)
	}
	_, err = e.ask(ctx, "rm", "--force", name)
	return err
}

// keepOutput appends what a container wrote last to the payload's log: it goes with the container.
func (d *DirSlot) keepOutput(ctx context.Context, e *engine, name string) error {
	said, err := e.output(ctx, name)
	if err != nil {
		return err
	}
	log, _, err := d.openLog()
	if err != nil {
		return err
	}
	_, err = log.WriteString(said)
	return errors.Join(err, log.Close())
}

// containerExit says how the payload's container has ended.
func (d *DirSlot) containerExit(ctx context.Context, p *process) Exit {
	exit := Exit{Slot: p.slot, Code: -1, Reason: "gone"}
	e, err := d.engine()
	if err != nil {
		return exit
	}
	exit.Log = d.cfg.Log // where it is kept: see keepOutput
	out, err := e.ask(ctx, "inspect", "--format", "{{.State.ExitCode}} {{.State.OOMKilled}}", p.container)
	if code, oom, ok := strings.Cut(out, " "); err == nil && ok {
		if exit.Code, err = strconv.Atoi(code); err != nil {
			exit.Code = -1
		}
		exit.Reason = "exit status " + code
		if oom == "true" {
			exit.Why = outOfMemory
		}
	}
	exit.Why = cmp.Or(exit.Why, p.why(exit))
	if said, err := e.output(ctx, p.container); err == nil {
		exit.Said = plain(brief(telling(said)))
	}
	return exit
}

// loadedFile lists the images that this component has given to the engine: one that lies in no slot any
// more is taken from it.
const loadedFile = "loaded"

// installContainer gives the engine the image in a slot.
func (d *DirSlot) installContainer(ctx context.Context, p Payload) error {
	dir := d.SlotDir(p.Slot)
	held, err := d.imagesOf(p.Slot)
	if err != nil || len(held) == 0 {
		return err
	}
	e, err := d.engineOf(dir)
	if err != nil {
		return err
	}
	// What the engine has without us is not ours to remove.
	held = slices.DeleteFunc(held, func(i string) bool { return e.knows(ctx, i) })
	all, err := d.loaded()
	if err == nil && len(held) > 0 {
		err = d.noteLoaded(append(all, held...))
	}
	if err != nil { // an image too many stays in the engine
		d.log.Warn("not written down which images were loaded", "err", err)
	}
	began := time.Now()
	if i := containerIn(dir); i == nil {
		err = d.nameImages(ctx, dir)
	} else if !e.knows(ctx, i.tag()) {
		err = e.load(ctx, dir, []containerImage{*i})
	}
	if err != nil {
		return fmt.Errorf("install slot %s: %w", p.Slot, err)
	}
	d.log.Info("container images loaded", "images", len(held), "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// imagesOf are the images of a slot's release, by what takes them from the engine: a name, or an ID.
func (d *DirSlot) imagesOf(s update.Slot) (out []string, err error) {
	dir := d.SlotDir(s)
	if i := containerIn(dir); i != nil {
		return []string{i.tag()}, nil
	}
	if composeIn(dir) == "" {
		return nil, nil
	}
	all, err := imagesIn(filepath.Join(dir, manifest.ComposeImages))
	for i := range all {
		out = append(out, all[i].id())
	}
	return out, err
}

// engineOf is the engine for the release in a folder: compose may have another.
func (d *DirSlot) engineOf(dir string) (*engine, error) {
	if composeIn(dir) == "" {
		return d.engine()
	}
	_, e, err := d.composer()
	return e, err
}

// dropImages takes from the engine of the slot's release what lies in no slot any more.
func (d *DirSlot) dropImages(ctx context.Context, s update.Slot) {
	all, err := d.loaded()
	if err != nil || len(all) == 0 {
		return
	}
	e, err := d.engineOf(d.SlotDir(s))
	if err != nil {
		return
	}
	a, errA := d.imagesOf(update.A)
	b, errB := d.imagesOf(update.B)
	if errA != nil || errB != nil {
		return
	}
	kept := slices.DeleteFunc(slices.Clone(all), func(tag string) bool {
		if slices.Contains(a, tag) || slices.Contains(b, tag) {
			return false
		}
		_, err := e.ask(ctx, "rmi", tag)
		if err != nil { // somebody else uses it
			d.log.Info("container image not removed", "image", tag, "err", err)
		}
		return err == nil
	})
	if len(kept) == len(all) {
		return
	}
	if err := d.noteLoaded(kept); err != nil {
		d.log.Warn("not written down which images are loaded", "err", err)
	}
}

func (d *DirSlot) loaded() (all []string, err error) {
	data, err := os.ReadFile(filepath.Join(d.dir, loadedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return all, json.Unmarshal(data, &all)
}

func (d *DirSlot) noteLoaded(all []string) error {
	data, err := json.Marshal(all)
	if err != nil {
		return err
	}
	return durable.WriteVital(filepath.Join(d.dir, loadedFile), append(data, '\n'), 0o644)
}
