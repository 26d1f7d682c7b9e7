// Package systemd is a D-Bus client for systemd (org.freedesktop.systemd1(5)). It runs commands as
// transient services and watches units for changes.
//
// Like systemctl, it uses systemd's private socket for root, so it works without a message bus.
// Each operation has its own connection. Callers have nothing to close, and a running command
// survives daemon-reexec.
//
// It uses godbus directly. The Conn of go-systemd opens two connections, does not signal a lost
// connection, and does not work around the handshake race described at awaitHandshake.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	sdbus "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"

	"github.com/starling-swarm/starling/artifacts/async"
)

// ErrManager is wrapped when systemd does not respond or rejects a request. The command is not at
// fault.
var ErrManager = errors.New("systemd")

const (
	address     = "unix:path=/run/systemd/private"
	destination = "org.freedesktop.systemd1"
	managerPath = "/org/freedesktop/systemd1"

	// pingInterval is the initial interval between pings on a new connection.
	pingInterval = 20 * time.Millisecond
	// redialDelay is the pause before reconnecting.
	redialDelay = 200 * time.Millisecond
)

// A manager is one connection to systemd. On the private socket, systemd sends all signals without
// a subscription.
type manager struct {
	conn    *dbus.Conn
	units   []dbus.ObjectPath // the units whose signals are of interest
	changed chan struct{}     // signalled by DeliverSignal; capacity 1
}

// dial connects to systemd and watches the given units. The connection lasts until ctx is cancelled
// or close is called.
func dial(ctx context.Context, units ...string) (*manager, error) {
	m := &manager{changed: make(chan struct{}, 1)}
	for _, u := range units {
		m.units = append(m.units, pathOf(u))
	}
	var err error
	if m.conn, err = dbus.Dial(address, dbus.WithContext(ctx), dbus.WithSignalHandler(m)); err != nil {
		return nil, fmt.Errorf("%w: %v", ErrManager, err)
	}
	if err = m.conn.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Getuid()))}); err == nil {
		err = m.awaitHandshake()
	}
	if err != nil {
		m.close()
		return nil, fmt.Errorf("%w: %v", ErrManager, err)
	}
	return m, nil
}

// awaitHandshake pings systemd until it has completed the handshake on its side. A message that
// systemd reads together with the last handshake line may lose its file descriptors, and may stay
// unanswered until another message arrives.
func (m *manager) awaitHandshake() error {
	ping := func() *dbus.Call {
		return m.conn.Object(destination, managerPath).Go("org.freedesktop.DBus.Peer.Ping", 0, nil)
	}
	first := ping()
	for pause := pingInterval; ; pause *= 2 {
		select {
		case <-first.Done:
			return first.Err
		case <-m.lost():
			return dbus.ErrClosed
		case <-time.After(pause):
			ping()
		}
	}
}

// DeliverSignal implements dbus.SignalHandler.
func (m *manager) DeliverSignal(_, _ string, s *dbus.Signal) {
	if slices.Contains(m.units, s.Path) {
		async.Signal(m.changed)
	}
}

// lost returns a channel that is closed when the connection ends.
func (m *manager) lost() <-chan struct{} { return m.conn.Context().Done() }

func (m *manager) close() { _ = m.conn.Close() } // no call is pending

// call calls a method of the manager.
func (m *manager) call(method string, args ...any) *dbus.Call {
	return m.conn.Object(destination, managerPath).Call(destination+".Manager."+method, 0, args...)
}

// get reads a property of a unit, such as "Service.MainPID".
func (m *manager) get(unit, property string, into any) error {
	return m.conn.Object(destination, pathOf(unit)).StoreProperty(destination+"."+property, into)
}

// pathOf returns the object path of a unit (sd_bus_path_encode(3)).
func pathOf(unit string) dbus.ObjectPath {
	return dbus.ObjectPath(managerPath + "/unit/" + sdbus.PathBusEscape(unit))
}

// Version returns the version of the running systemd, such as 252.
func Version(ctx context.Context) (int, error) {
	m, err := dial(ctx)
	if err != nil {
		return 0, err
	}
	defer m.close()
	var text string
	if err := m.conn.Object(destination, managerPath).StoreProperty(destination+".Manager.Version", &text); err != nil {
		return 0, fmt.Errorf("%w: %v", ErrManager, err)
	}
	return ParseVersion(text)
}

// ParseVersion reads "252.39-1~deb12u1", "v243.4-1.fc31" and "systemd 215".
func ParseVersion(text string) (int, error) {
	numbers := strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if len(numbers) == 0 {
		return 0, fmt.Errorf("%w: cannot parse version %q", ErrManager, text)
	}
	return strconv.Atoi(numbers[0])
}

// Watch calls changed once it is connected, and then whenever one of the units may have changed. It
// returns when ctx is cancelled or the connection is lost.
func Watch(ctx context.Context, changed func(), units ...string) error {
	m, err := dial(ctx, units...)
	if err != nil {
		return err
	}
	defer m.close()
	for {
		changed()
		select {
		case <-m.changed:
		case <-m.lost():
			return fmt.Errorf("%w: connection closed", ErrManager)
		}
	}
}
