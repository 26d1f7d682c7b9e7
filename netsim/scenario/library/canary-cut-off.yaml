name: canary-cut-off
about: The canary and one voter are cut off before the canary can switch; another robot becomes the canary, and that voter must not let the first one switch too.
duration: 10m
fleet: [{name: cart, count: 9}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined + 10s, ship: {version: "1.1", soak: 2m, wave_soak: 5s, final_soak: 5s, waves: [100%]}}]
faults:
  - {when: joined, for: 90s, pick: robots, hold_lock: {}}
  - {when: canary 1.1 + 10s, for: 3m, partition: {groups: [canaries cart-1]}}
expect: {active: "1.1"}
