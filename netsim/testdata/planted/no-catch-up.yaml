name: no-catch-up
about: A robot is switched off for a whole rollout, and then comes back.
duration: 25m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {after: joined + 1m, ship: {version: "1.1", brief: true, waves: [100%]}}
faults:
  - {when: joined + 45s, for: 8m, pick: cart-5, switch_off: {}}
to_the_end: true
