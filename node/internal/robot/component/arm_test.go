package component

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/syspkg"
	"github.com/starling-swarm/starling/node/internal/signed/verified"
	"github.com/starling-swarm/starling/node/update"
)

// A slowVoter permits each switch, after a delay.
type slowVoter struct {
	*loneNode
	delay time.Duration
}

func (v slowVoter) Arm(context.Context, string, manifest.Ref, bool) error {
	time.Sleep(v.delay)
	return nil
}

func TestTheWindowMustStillBeOpenAfterThePermission(t *testing.T) {
	for delay, want := range map[time.Duration]update.Event{
		time.Second: update.Granted{Op: 7},
		time.Hour:   update.Refused{Op: 7, Code: cause.OutsideWindow, Turn: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, n := newLone(t)
			closes := time.Now().Add(time.Minute)
			r.node.Permits = slowVoter{n, delay}
			r.env.Window = func(*verified.View, string) (cause.Cause, time.Duration) {
				if time.Now().After(closes) {
					return cause.Cause{Code: cause.OutsideWindow}, time.Hour
				}
				return cause.Cause{}, time.Until(closes)
			}
			require.Equal(t, want, r.arm(t.Context(), update.Arm{Op: 7}))
		})
	}
}

func TestARollbackDoesNotWaitForTheWindow(t *testing.T) {
	r, _ := newLone(t)
	r.env.Window = func(*verified.View, string) (cause.Cause, time.Duration) {
		return cause.Cause{Code: cause.OutsideWindow, Detail: "until 22:00"}, time.Hour
	}
	for kind, want := range map[update.Kind]string{update.Rollout: "until 22:00", update.Revert: ""} {
		e, _ := r.withWindow(nil, update.Wanted{Kind: kind})
		require.Equal(t, want, e.(update.Wanted).Window)
	}
}

type settingsOnTrial struct{ Configurer }

func (settingsOnTrial) Testing(string) bool { return true }

func TestASwitchWaitsForOtherChangesOfTheProgram(t *testing.T) {
	for name, begin := range map[string]func(*Runner){
		"remote command":    func(r *Runner) { r.remote.busy.Store(true) },
		"its hooks":         func(r *Runner) { r.remote.quiesced.Store(true) },
		"trial of settings": func(r *Runner) { r.env.Config = settingsOnTrial{} },
	} {
		r, n := newLone(t)
		r.node.Permits = slowVoter{loneNode: n}
		require.IsType(t, update.Granted{}, r.arm(t.Context(), update.Arm{}), name)
		begin(r)
		require.IsType(t, update.Refused{}, r.arm(t.Context(), update.Arm{}), name)
	}
}

// downloaded puts an image with one file into slot A, and returns the action that stages it.
func downloaded(t *testing.T, r *Runner, n *loneNode, name string, data []byte) update.Stage {
	n.manifest = &manifest.Manifest{
		Format: manifest.Format, PieceBytes: manifest.PieceBytesFor(1),
		Entries: []manifest.Entry{{Path: name, Kind: manifest.File, Mode: 0o644, Bytes: uint64(len(data))}},
		Chunks:  []manifest.Chunk{{Digest: manifest.Sum(data), Bytes: uint32(len(data))}},
	}
	img, err := r.images.Open(update.A, n.manifest)
	require.NoError(t, err)
	require.NoError(t, img.WriteChunk(0, data))
	return update.Stage{Slot: update.A, Content: update.SlotRecord{Manifest: n.manifest.Digest()}}
}

func TestADamagedSlotIsNotStaged(t *testing.T) {
	r, n := newLone(t)
	a := downloaded(t, r, n, "run", []byte("right"))
	require.NoError(t, os.WriteFile(filepath.Join(r.cfg.Installer.SlotDir(update.A), "run"), []byte("wrong"), 0o644))
	failed, _ := r.stage(t.Context(), a).(update.StageFailed)
	require.True(t, failed.Damaged, failed.Err)
}

func TestAMissingLibraryDefersTheUpdate(t *testing.T) {
	t.Setenv("PATH", "") // hides this machine's dpkg
	record, err := syspkg.Record{Packages: []syspkg.Package{{Libraries: []string{"libstarling-absent.so.1"}}}}.Encode()
	require.NoError(t, err)
	r, n := newLone(t)
	r.node.Permits = slowVoter{loneNode: n}
	failed, _ := r.stage(t.Context(), downloaded(t, r, n, syspkg.File, record)).(update.StageFailed)
	require.Equal(t, cause.MissingPackages, failed.Code, failed.Err)
	require.True(t, failed.Later)
	refused, _ := r.arm(t.Context(), update.Arm{Slot: update.A}).(update.Refused)
	require.Equal(t, cause.MissingPackages, refused.Code, "the packages are checked again before the switch")
}
