// Package buildverify reads the provenance of a release, checks it against what the flags demand, and
// compares it with the provenance of the previous release.
package buildverify
