name: rollback-while-off
about: A release is rolled back while one of the robots that run it is switched off.
duration: 10m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {after: joined, ship: {version: "1.1", brief: true, waves: [100%]}}
  - {after: done 1.1 + 1m, rollback: {reason: a test}}
faults:
  - {when: done 1.1 + 20s, for: 4m, pick: cart-2, switch_off: {}}
expect: {active: "1.0"}
