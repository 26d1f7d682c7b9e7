name: failed-partial-takes-settings
about: A robot on which a partial rollout has failed gets later settings with the active release.
seed: 103431
duration: 35m
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB, behaviour: fails-after-reboot}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
story:
  - at: 2m
    ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [100%], only: cart-1 cart-2, max_failures: 1, soak: 2s}
  - after: done 1.1
    ship: {version: fleet-config/1, canary: 0%, canary_min: 0, waves: [100%], soak: 2s, install_deadline: 30s}
faults:
  - {at: 30s, pick: cart-1, restart: {down: 10s}}
