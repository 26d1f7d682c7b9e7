package selfupdate

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// startApplication starts the installed program of an application. The context ends when it restarts.
func startApplication(t *testing.T, h Home) (*Application, context.Context) {
	ctx, restart := context.WithCancel(t.Context())
	app, err := newApplication(Config{Home: h, Program: h.Rescue, Restart: restart, Log: quiet}, true)
	require.NoError(t, err)
	return app, ctx
}

func newApplicationHome(t *testing.T) Home {
	return Home{Dir: statedir.Dir(t.TempDir()), Rescue: "/opt/rover", Application: "app"}
}

// setSpeed starts the application, gives it a value, and reports whether that has restarted it.
func setSpeed(t *testing.T, h Home, value string) bool {
	app, ctx := startApplication(t, h)
	require.NoError(t, app.Start(ctx, install.Payload{Slot: update.A, Config: &install.RobotConfig{Values: map[string]string{"SPEED": value}}}))
	return ctx.Err() != nil
}

func TestApplicationReturnsToItsPreviousSettingsAfterThreeExits(t *testing.T) {
	h := newApplicationHome(t)
	require.True(t, setSpeed(t, h, "1"))
	require.False(t, setSpeed(t, h, "1"), "the same value")
	require.True(t, setSpeed(t, h, "fast"))
	for range update.MaxAttempts {
		app, _ := startApplication(t, h)
		require.Contains(t, app.started.effective(), "SPEED=fast")
		require.Empty(t, app.Watches())
	}
	app, ctx := startApplication(t, h)
	require.Contains(t, app.started.effective(), "SPEED=1")
	require.ErrorIs(t, app.Watches()[0].Prober.Probe(ctx), errRejected)
	require.False(t, setSpeed(t, h, "fast"), "a rejected value gets no further starts")
}

func TestStopSignalDoesNotCountAsACrash(t *testing.T) {
	h := newApplicationHome(t)
	setSpeed(t, h, "1")
	for range update.MaxAttempts - 1 {
		startApplication(t, h)
	}
	require.NoError(t, h.countStart(update.B, true, quiet))
	app, ctx := startApplication(t, h)
	app.handleStopSignals()
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
	<-ctx.Done()
	require.NoFileExists(t, h.path(bootCounterFile+"b"))
	app, _ = startApplication(t, h)
	require.Contains(t, app.started.effective(), "SPEED=1")
}
