name: hotfix-fails
about: A hotfix replaces a release that is still on its canary, and fails; the canary rolls back to the active release, not to the replaced release.
duration: 8m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB}
  - {version: "1.2", size: 64KiB, behaviour: crash-after 2s}
story:
  - {after: joined, ship: {version: "1.1", soak: 4m}}
  - {after: committed 1.1 + 10s, ship: {version: "1.2", replace: true}}
expect: {active: "1.0", reverted: "1.2", converge_within: 6m}
