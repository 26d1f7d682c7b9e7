package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMeteredIsABooleanOrAListOfInterfaces(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	write := func(value string) {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\nnetwork:\n  metered: "+value+"\n"), 0o600))
	}
	for value, want := range map[string]struct {
		always     bool
		interfaces []string
	}{
		"true": {always: true}, "Yes": {always: true}, "always": {always: true}, "false": {}, "": {}, "[]": {},
		"wwan0":         {interfaces: []string{"wwan0"}},
		"[wwan0, usb0]": {interfaces: []string{"wwan0", "usb0"}},
		"wwan0,usb0":    {interfaces: []string{"wwan0", "usb0"}},
	} {
		write(value)
		c, err := Load(file, nil)
		require.NoError(t, err, value)
		require.Equal(t, want.always, c.Network.Metered.Always(), value)
		require.Equal(t, want.interfaces, c.Network.Metered.Interfaces(), value)
	}
	for _, value := range []string{"[true, wwan0]", "wwan*", "/dev/cdc-wdm0"} {
		write(value)
		_, err := Load(file, nil)
		require.ErrorContains(t, err, "expected true, false, or a list of interface names", value)
	}

	write("[wwan99]")
	_, notes, err := Check(file, nil)
	require.NoError(t, err)
	require.Contains(t, strings.Join(notes, "\n"), "network.metered: this machine has no interface wwan99 now")
}

func TestInvalidAddressesAndInterfaceKinds(t *testing.T) {
	file := filepath.Join(t.TempDir(), "robot.yaml")
	for setting, want := range map[string]string{
		`addresses: ["base.example.org:7947"]`:      "remove the port",
		`addresses: ["https://base.example.org"]`:   "expected a DNS name or an IP address",
		"addresses: [10.0.0.256]":                   "expected a DNS name or an IP address",
		"addresses: [a, b, c, d, e]":                "expected at most 4",
		"interfaces: {wired: eth0, wireless: eth0}": "lists eth0 twice",
		"interfaces: {tunnel: [/dev/net/tun]}":      "is not the name of an interface",
	} {
		require.NoError(t, os.WriteFile(file, []byte("dir: state\nnetwork:\n  "+setting+"\n"), 0o600))
		_, err := Load(file, nil)
		require.ErrorContains(t, err, want, setting)
	}
}
