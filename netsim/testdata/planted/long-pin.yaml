name: long-pin
about: A robot stays pinned for minutes after a rollout has completed.
duration: 8m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {after: joined, label: {pick: cart-2, set: {pin.app: "1.0"}}}
  - {ship: {version: "1.1", brief: true, waves: [100%]}}
  - {after: done 1.1 + 4m, label: {pick: cart-2, set: {pin.app: ""}}}
expect: {active: "1.1"}
