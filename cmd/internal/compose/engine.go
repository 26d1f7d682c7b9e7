package compose

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// ErrNoImages is wrapped when no engine on this machine has all images.
var ErrNoImages = errors.New("images are missing on this machine")

// An engine is the name of a container engine's command.
type engine string

// findEngine returns the first container engine that has all of the given images.
func findEngine(ctx context.Context, images []string, r *report) (engine, error) {
	var found []engine
	var ids []string
	var errs []error
	for _, e := range []engine{"podman", "docker"} {
		args := append([]string{"image", "inspect", "--format", "{{.Id}}"}, images...)
		out, err := exec.CommandContext(ctx, string(e), args...).Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			errs = append(errs, e.failure(string(exit.Stderr), err))
		} else if err == nil {
			found, ids = append(found, e), append(ids, strings.ReplaceAll(string(out), "sha256:", ""))
		} else if !errors.Is(err, exec.ErrNotFound) {
			errs = append(errs, err)
		}
	}
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case len(found)+len(errs) == 0:
		return "", fmt.Errorf("%w: neither podman nor docker is installed", ErrNoImages)
	case len(found) == 0:
		return "", fmt.Errorf("%w: %w", ErrNoImages, errors.Join(errs...))
	case len(found) > 1 && ids[0] != ids[1]:
		r.warn("images", "podman and docker both have these images, with different IDs; the release uses podman's images",
			"to ship docker's images, remove them from podman")
	}
	return found[0], nil
}

// failure describes a failed command by the last line of its error output.
func (e engine) failure(stderr string, err error) error {
	if stderr = strings.TrimSpace(stderr); stderr == "" {
		return fmt.Errorf("%s: %w", e, err)
	}
	return fmt.Errorf("%s: %s", e, strings.TrimPrefix(stderr[strings.LastIndex(stderr, "\n")+1:], "Error: "))
}

// save exports one image from the container engine and unpacks it into the archive. Engines rewrite
// image names on export, so an image can be identified reliably only if it is exported alone.
func (e engine) save(ctx context.Context, a *archive, args ...string) (*savedImage, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, string(e), append([]string{"save"}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	bad := a.unpack(out)
	if bad != nil {
		cancel()
		bad = errors.Join(fmt.Errorf("unpack the output of %s save: %w", e, bad), out.Close())
	}
	if err := cmd.Wait(); err != nil && (bad == nil || stderr.Len() > 0) {
		bad = errors.Join(bad, e.failure(stderr.String(), err))
	}
	if bad != nil {
		return nil, bad
	}
	return a.image()
}
