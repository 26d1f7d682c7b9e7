name: new-voter-without-the-plan
about: >
  A partial rollout completes while cart-1 is cut off. When cart-1 later became a voter, it had neither the plan nor the
  release, so its status never named the pending robots (done-means-done).
duration: 10m
to_the_end: true
fleet: [{name: cart, count: 5}]
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}]
story:
  - {at: 55s, by: second, voters: {pick: second}}
  - {at: 85s, by: second, ship: {version: "1.1", only: cart-3, soak: 2s, min_healthy: 2s}}
  - {at: 149s, by: laptop, revoke: cart-4, timeout: 10s}
  - {at: 169s, by: second, voters: {}}
faults: [{at: 35s, for: 154s, partition: {groups: [second cart-2 cart-3]}}]
