name: bandwidth-collapse
about: The bandwidth drops to 1% during a download, and then recovers.
seed: 8
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 4MiB}
  - {version: "1.1", size: 4MiB, shared: 20%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], prefetch: all}}
faults:
  - {when: fetching 1.1, for: 2m, pick: all, bandwidth: {factor: 1%}}
expect: {active: "1.1", converge_within: 14m, seed_sends: 1.5}
