name: pair-power-cuts
about: The power fails at each step of a joint switch and of its rollback, and no program starts with one half of each pair.
seed: 63
duration: 25m
fleet: [{name: cart, count: 8}, {name: tug, model: tug}]
releases:
  - {version: "1.0", size: 4KiB, rejects: MAX_SPEED_MPS}
  - {version: "1.1", size: 4KiB, requires: MAX_SPEED_MPS, behaviour: fails-on tug}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1.2"}]}
  - {version: "2", component: fleet-config, settings: [{name: MAX_SPEED_MPS, value: "1.2"}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%], soak: 2s}}
  - {after: done fleet-config/1 + 10s, ship: {version: "1.1", with_config: fleet-config/2, first: cart-1, waves: [100%], install_deadline: 5m}}
  - {after: done 1.1 + 1m, rollback: {reason: too fast}}
faults:
  - {when: done fleet-config/1, pick: cart-1, power_cut: {restart: 5s, step: fleet-config/staged, torn: true}}
  - {when: done fleet-config/1, pick: cart-2, power_cut: {restart: 5s, step: app/armed, torn: true}}
  - {when: done fleet-config/1, pick: cart-3, power_cut: {restart: 5s, step: app/activated, torn: true}}
  - {when: done fleet-config/1, pick: cart-4, power_cut: {restart: 5s, step: app/trial, torn: true}}
  - {when: done fleet-config/1, pick: cart-5, power_cut: {restart: 5s, step: app/committed, torn: true}}
  - {when: done fleet-config/1, pick: cart-6, power_cut: {restart: 5s, step: fleet-config/trial, torn: true}}
  - {when: done fleet-config/1, pick: cart-7, power_cut: {restart: 5s, step: fleet-config/activated, torn: true}}
  - {when: done fleet-config/1, pick: cart-8, power_cut: {restart: 5s, step: fleet-config/committed, torn: true}}
  - {when: done fleet-config/1, pick: tug, power_cut: {restart: 5s, step: app/reverting, torn: true}}
  - {when: done 1.1 + 50s, pick: cart-1, power_cut: {restart: 5s, step: app/activated, torn: true}}
  - {when: done 1.1 + 50s, pick: cart-2, power_cut: {restart: 5s, step: app/trial, torn: true}}
  - {when: done 1.1 + 50s, pick: cart-3, power_cut: {restart: 5s, step: app/committed, torn: true}}
  - {when: done 1.1 + 50s, pick: cart-4, power_cut: {restart: 5s, step: fleet-config/activated, torn: true}}
expect: {active: ["1.0", fleet-config/1], reverted: ["1.1", fleet-config/2]}
