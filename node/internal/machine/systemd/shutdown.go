package systemd

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"

	sdbus "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
)

// networkPatterns match the services of interfaces and tunnels that need not precede network.target.
var networkPatterns = []string{
	"wg-quick@*.service", "openvpn*.service", "tailscaled.service", "zerotier-one.service", "husarnet.service", "nebula*.service",
	"ifup@*.service", "dhcpcd*.service", "wpa_supplicant*.service", "hostapd*.service", "ModemManager.service",
}

// StopBeforeNetwork makes systemd stop this process's service before the network at a shutdown. Call it again
// to include tunnels that were set up later. It does nothing outside a service.
//
// After=network.target in the service would also delay its start, for minutes if DHCP fails. So a transient
// unit carries the ordering. It starts without waiting, and is gone at the next boot.
func StopBeforeNetwork(ctx context.Context) error {
	m, err := dial(ctx)
	if err != nil {
		return err
	}
	defer m.close()
	var (
		path   dbus.ObjectPath
		own    string
		loaded []sdbus.UnitStatus
	)
	if err = m.call("GetUnitByPID", uint32(os.Getpid())).Store(&path); err == nil {
		err = errors.Join(m.conn.Object(destination, path).StoreProperty(destination+".Unit.Id", &own),
			m.call("ListUnitsByPatterns", []string{}, networkPatterns).Store(&loaded))
	}
	if err != nil || !strings.HasSuffix(own, ".service") {
		return err
	}
	after := []string{"network.target", "network-online.target", "wg-quick@wg0.service"}
	for _, u := range loaded {
		after = append(after, u.Name)
	}
	after = slices.Compact(slices.Sorted(slices.Values(after)))
	name := fmt.Sprintf("starlingd-network-%08x.service", crc32.ChecksumIEEE(fmt.Append(nil, own, after)))
	err = m.call("StartTransientUnit", name, "ignore-dependencies", []sdbus.Property{
		sdbus.PropDescription("Keeps the network up until " + own + " has stopped"), sdbus.PropBefore(own), sdbus.PropAfter(after...),
		sdbus.PropType("oneshot"), sdbus.PropRemainAfterExit(true), sdbus.PropExecStart([]string{"/bin/sh", "-c", ":"}, true),
	}, []sdbus.PropertyCollection{}).Err
	if e, ok := errors.AsType[dbus.Error](err); ok && e.Name == destination+".UnitExists" {
		return nil
	}
	return err
}
