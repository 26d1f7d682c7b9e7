package operator

import (
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/bundle"
)

func TestCompiledModulesNeedTheRobotsPlatform(t *testing.T) {
	header := func(machine elf.Machine) []byte {
		head := append([]byte(elf.ELFMAG), make([]byte, 60)...)
		binary.LittleEndian.PutUint16(head[18:], uint16(machine))
		return head
	}
	arm, x86, s390, mac := header(elf.EM_AARCH64), header(elf.EM_X86_64), header(elf.EM_S390), []byte("\xcf\xfa\xed\xfe")
	type files = map[string][]byte
	const port, robots = "node_modules/port/", "linux/arm64"
	for name, c := range map[string]struct {
		files          files
		platform, want string
	}{
		"same CPU":         {files{port + "a.node": arm}, robots, ""},
		"other CPU":        {files{port + "a.node": x86}, robots, "fails"},
		"version of Arm":   {files{port + "a.node": header(elf.EM_ARM)}, "linux/arm/v6", ""},
		"the app's own":    {files{"build/Release/a.node": x86}, robots, "fails"},
		"prebuilt":         {files{port + "arm/a.node": arm, port + "x64/a.node": x86, port + "mac/a.node": mac}, robots, ""},
		"prebuilt, others": {files{port + "x64/a.node": x86, port + "mac/a.node": mac}, robots, "warning"},
		"two packages":     {files{port + "a.node": arm, port + "node_modules/usb/a.node": x86}, robots, "fails"},
		"alternatives":     {files{"node_modules/@img/sharp-linux-arm64/a.node": arm, "node_modules/@img/sharp-linux-x64/a.node": x86}, robots, ""},
		"Python":           {files{"lib/site-packages/numpy/a.cpython-311-x86_64-linux-gnu.so": x86}, robots, "fails"},
		"no platform":      {files{port + "a.node": s390}, "", "need"},
		"from a Mac":       {files{port + "a.node": mac}, "", "fails"},
		"fsevents":         {files{"node_modules/fsevents/fsevents.node": mac}, "", ""},
		"a mesh":           {files{"meshes/arm.node": []byte("8 3 0 0")}, robots, ""},
	} {
		t.Run(name, func(t *testing.T) {
			v := bundle.VariantSpec{Path: t.TempDir(), Run: []string{"sh"}}
			if c.platform != "" {
				v.Match = map[string]string{"platform": c.platform}
			}
			for file, data := range c.files {
				require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(v.Path, file)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(v.Path, file), data, 0o644))
			}
			in, err := Inspect(t.Context(), &bundle.Spec{Variants: []bundle.VariantSpec{v}}, true)
			require.NoError(t, err)
			got := ""
			for _, w := range in.Warnings {
				got += map[bool]string{true: "fails", false: "warning"}[w.Fails]
			}
			for range in.SystemNeeds {
				got += "need"
			}
			require.Equal(t, c.want, got, "%v %v", in.Warnings, in.SystemNeeds)
		})
	}
}
