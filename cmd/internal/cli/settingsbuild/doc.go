// Package settingsbuild turns the source file of the fleet configuration into the next version of the
// swarm's settings. It reads and edits the file, compares it with the swarm's versions, seals the
// secrets and builds the release. Package shipping signs that release and rolls it out.
package settingsbuild
