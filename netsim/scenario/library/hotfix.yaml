name: hotfix
about: A hotfix replaces a release that is soaking on all robots; the canaries update directly from the replaced release, and no robot rolls back.
seed: 80
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
  - {version: "1.2", size: 256KiB}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], final_soak: 30m}}
  - {after: soak 1.1 + 20s, ship: {version: "1.2", waves: [50%, 100%], replace: true}}
expect: {active: "1.2", converge_within: 18m}
