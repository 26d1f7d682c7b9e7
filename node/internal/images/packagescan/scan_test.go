package packagescan

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/syspkg"
)

func scanFiles(t *testing.T, files map[string]string) Uses {
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	var trees bundle.Examined
	defer trees.Close()
	found, err := trees.Examine(dir, bundle.Reading{})
	require.NoError(t, err)
	return Scan(found, &bundle.VariantSpec{}, bundle.Linkage{})
}

func TestWorkspaceDependencies(t *testing.T) {
	u := scanFiles(t, map[string]string{
		"setup.sh":                    `COLCON_CURRENT_PREFIX="/opt/ros/jazzy"`,
		"msgs/share/msgs/package.xml": `<package><name>msgs</name></package>`,
		"bad/share/bad/package.xml":   `<package><name>`,
		"nav/share/nav/package.xml": "\ufeff<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?>\r\n<package format=\"3\"><name>nav</name><description>\xe4</description>" + `
			<depend>msgs</depend> <depend> nav2_core </depend> <depend>proj</depend> <depend>eigen</depend>
			<exec_depend version_gte="1.2" version_lte="1.4">python3-numpy</exec_depend>
			<exec_depend condition="$ROS_VERSION == 1" version_eq="1">python3-rospy</exec_depend>
			<exec_depend version_gte="2">unknown</exec_depend>
			<depend version_ge="4">gpsd</depend> <build_depend>cmake</build_depend> <test_depend>cmake</test_depend> <!-- <depend>cmake</depend> -->
		</package>`,
	})
	got := u.Resolve("install", syspkg.Record{}, syspkg.System{Dpkg: true, Versions: map[string]string{
		"ros-humble-nav2-core": "1.1", "ros-jazzy-nav2-core": "1.3", "ros-jazzy-msgs": "1", "libproj-dev": "9.3", "python3-numpy": "1:1.4.0-1", "gpsd": "3", "cmake": "3", "python3-rospy": "3",
	}}, Local)
	require.Equal(t, []syspkg.Package{
		{Name: "gpsd", Version: "3"},
		{Name: "libproj-dev", Version: "9.3", Optional: true},
		{Name: "python3-numpy", Version: "1:1.4.0-1", Constraints: []syspkg.Constraint{{Relation: ">=", Version: "1:1.2"}, {Relation: "<<", Version: "1:1.4.0.0"}}},
		{Name: "python3-rospy", Version: "3", Optional: true},
		{Name: "ros-jazzy-nav2-core", Version: "1.3"},
	}, got.Record.Packages)
	require.Len(t, got.Warnings, 3)
	require.Contains(t, got.Warnings[0].Name, "bad/package.xml")
	require.Contains(t, got.Warnings[1].What, "version_ge is not one of")
	require.Contains(t, got.Warnings[2].What, "limits the version of unknown")
	require.Contains(t, got.Notes[0].What, ": eigen unknown")
}

func TestOnlyLibrariesThatWereInUseAreRequired(t *testing.T) {
	u := Uses{libraries: map[string]bool{"libown.so": true, "libcuda.so.1": false, "libproj.so.25": false, "libvendor.so": false, "libGL.so.1": false}}
	got := u.Resolve("app", syspkg.Record{OptionalNames: []string{"libGL*"}}, syspkg.System{
		Dpkg: true, Versions: map[string]string{"libproj25": "9.3", "libgl1": "1"}, Owners: map[string]string{"libproj.so.25": "libproj25", "libGL.so.1": "libgl1"},
		Libraries: map[string]string{"libproj.so.25": "/usr/lib/aarch64-linux-gnu", "libvendor.so": "/opt/vendor", "libGL.so.1": "/lib"},
	}, Local).Record
	optional := map[string]bool{}
	for _, p := range got.Packages {
		optional[p.Label()] = p.Optional
	}
	require.Equal(t, map[string]bool{"libown.so": false, "libcuda.so.1": true, "libproj25": false, "libvendor.so": false, "libgl1": true}, optional)
	require.Equal(t, []string{"/opt/vendor"}, got.Dirs)
	require.False(t, got.Constrains(), "older robots install the release")
}

func TestDeclarationsThatHaveNoEffect(t *testing.T) {
	zlib, err := syspkg.ParseDeclaration("zlib1g >= 1.3")
	require.NoError(t, err)
	got := new(Uses).Resolve("app", syspkg.Record{Packages: []syspkg.Package{zlib}, OptionalNames: []string{"zlib"}},
		syspkg.System{Dpkg: true, Versions: map[string]string{"zlib1g": "1:1.2.13"}}, Local).Warnings
	require.Len(t, got, 2)
	require.Equal(t, "write zlib1g >= 1:1.3", got[0].Advice)
	require.Contains(t, got[1].What, `matches "zlib" in optional_packages`)
}

func TestPackagesOfLibrariesInAList(t *testing.T) {
	want := map[string]string{
		"libproj.so.25": "libproj25", "libproj.so.2": "", "libssl.so.3": "libssl3t64", "libz.so.1": "zlib1g", "libpcre2-8.so.0": "libpcre2-8-0",
		"libopencv_core.so.406": "libopencv-core406", "libstd_msgs__rosidl_typesupport_cpp.so": "ros-jazzy-std-msgs",
	}
	installed := map[string]string{}
	for _, name := range want {
		installed[name] = "1"
	}
	u := Uses{ros: workspace{isROS: true}}
	for library, name := range want {
		require.Equal(t, name, u.guessOwner(library, installed), library)
	}
}
