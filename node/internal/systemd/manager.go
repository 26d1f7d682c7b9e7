// Package systemd talks to PID 1 over D-Bus (org.freedesktop.systemd1(5)): it has commands run as
// transient services, and hears when units change.
//
// It uses the socket that systemd keeps for root, as systemctl does, so that it works without a message
// bus. Each use has a connection of its own: nothing is to be closed, and a systemd that is updated
// meanwhile (daemon-reexec) is dialled again.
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
)

// ErrManager is wrapped when systemd does not answer, or refuses: no command is to blame.
var ErrManager = errors.New("systemd")

const (
	address     = "unix:path=/run/systemd/private"
	destination = "org.freedesktop.systemd1"
	managerPath = "/org/freedesktop/systemd1"

	// knockEvery is how often a new connection is asked whether it hears.
	pingInterval = 20 * time.Millisecond
	// redialAfter is the pause before a lost connection is made again.
	redialDelay = 200 * time.Millisecond
)

// A manager is one connection. systemd sends all its signals there, unasked.
type manager struct {
	conn    *dbus.Conn
	units   []dbus.ObjectPath // whose signals count
	changed chan struct{}     // sent by DeliverSignal; one deep, merging
}

// dial connects, until ctx ends or close is called, and listens for news of units.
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

// knock waits until systemd has ended the handshake on its side. A message that it reads together with the
// handshake's last line may carry no files, and may lie unanswered until another comes.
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
		select {
		case m.changed <- struct{}{}:
		default:
		}
	}
}

// lost closes when the connection has ended.
func (m *manager) lost() <-chan struct{} { return m.conn.Context().Done() }

func (m *manager) close() { _ = m.conn.Close() } // every call has had its answer

// call calls a method of the manager.
func (m *manager) call(method string, args ...any) *dbus.Call {
	return m.conn.Object(destination, managerPath).Call(destination+".Manager."+method, 0, args...)
}

// get reads a property of a unit, such as "Service.MainPID".
func (m *manager) get(unit, property string, into any) error {
	return m.conn.Object(destination, pathOf(unit)).StoreProperty(destination+"."+property, into)
}

// pathOf is the object of a unit (sd_bus_path_encode(3)).
func pathOf(unit string) dbus.ObjectPath {
	return dbus.ObjectPath(managerPath + "/unit/" + sdbus.PathBusEscape(unit))
}

// Version is that of the systemd which runs this machine, such as 252.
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
	return parseVersion(text)
}

// parseVersion reads "252.39-1~deb12u1", "v243.4-1.fc31" and "systemd 215".
func parseVersion(text string) (int, error) {
	numbers := strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	if len(numbers) == 0 {
		return 0, fmt.Errorf("%w: its version is %q", ErrManager, text)
	}
	return strconv.Atoi(numbers[0])
}

// Watch calls changed once it listens, and then whenever one of the units may have changed. It returns when
// ctx or the connection has ended.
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
			return fmt.Errorf("%w: the connection has ended", ErrManager)
		}
	}
}
