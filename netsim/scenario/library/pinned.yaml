name: pinned
about: Two robots are pinned to a release that a customer accepted; a rollout skips them, and they catch up when they are unpinned.
seed: 83
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined, label: {pick: cart-2 cart-7, set: {pin.app: "1.0"}}}
  - {ship: {version: "1.1", waves: [50%, 100%]}}
  - {after: done 1.1 + 2m, label: {pick: cart-2 cart-7, set: {pin.app: ""}}}
expect: {active: "1.1", converge_within: 18m}
