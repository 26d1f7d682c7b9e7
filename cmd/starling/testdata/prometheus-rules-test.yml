# promtool test rules cmd/starling/testdata/prometheus-rules-test.yml
rule_files: [../prometheus-rules.yml]
evaluation_interval: 1m
group_eval_order: [starling-swarm, starling-machines, starling-conditions]
tests:
  - name: a robot is silent after ten minutes, if no base station reaches it; a laptop is never silent
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="a",swarm="orchard",member="a"}', values: 1x30}
      - {series: 'starling_node_info{job="s",instance="b",swarm="orchard",member="b"}', values: 1x30}
      - {series: 'starling_member_up{job="s",instance="a",member="a"}', values: 1x30}
      - {series: 'starling_member_up{job="s",instance="b",member="b"}', values: 1x30}
      - {series: 'starling_member_silent{job="s",instance="a",member="r07",role="robot"}', values: 0 1x14 0x10}
      - {series: 'starling_member_silent{job="s",instance="b",member="r07",role="robot"}', values: 0 1x14 0x10}
      - {series: 'starling_member_silent{job="s",instance="a",member="r08",role="robot"}', values: 1x30}
      - {series: 'starling_member_silent{job="s",instance="b",member="r08",role="robot"}', values: 0x30}
      - {series: 'starling_member_silent{job="s",instance="a",member="laptop",role="operator"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 10m, alertname: StarlingRobotSilent}
      - eval_time: 11m
        alertname: StarlingRobotSilent
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: r07}
            exp_annotations: {summary: "r07 has been unreachable for 10 minutes, and did not announce a shutdown.", next: "Find the machine. If it is permanently lost, run: starling node revoke r07"}
      - {eval_time: 17m, alertname: StarlingRobotSilent}
      - {eval_time: 17m, alertname: StarlingNotWatched}

  - name: voters go offline one by one, and then all members do
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="a",swarm="orchard",member="a"}', values: 1x30}
      - {series: 'starling_member_up{job="s",instance="a",member="a"}', values: 1x30}
      - {series: 'starling_deciding_seats{job="s",instance="a"}', values: 4x30}
      - {series: 'starling_deciding_needed{job="s",instance="a"}', values: 3x30}
      - {series: 'starling_deciding_on{job="s",instance="a"}', values: 4x4 3x4 2x4 0x4}
      - {series: 'starling_members{job="s",instance="a",state="alive"}', values: 5x4 4x4 3x4 1x4}
      # This swarm has a single voter, so there is no offline voter to switch on.
      - {series: 'starling_node_info{job="s",instance="z",swarm="small",member="z"}', values: 1x30}
      - {series: 'starling_member_up{job="s",instance="z",member="z"}', values: 1x30}
      - {series: 'starling_deciding_seats{job="s",instance="z"}', values: 1x30}
      - {series: 'starling_deciding_needed{job="s",instance="z"}', values: 1x30}
      - {series: 'starling_deciding_on{job="s",instance="z"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 4m, alertname: StarlingQuorumInDanger}
      - eval_time: 8m
        alertname: StarlingQuorumInDanger
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard}
            exp_annotations: {summary: "3 voters are online. One more failure would lose the quorum.", next: Switch on a voter. starling status lists the offline voters.}
      - {eval_time: 8m, alertname: StarlingQuorumLost}
      - eval_time: 12m
        alertname: StarlingQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, swarm: orchard}
            exp_annotations: {summary: "Only 2 voters are online, so no rollout can start or advance.", next: "Switch on a voter, or choose voters that are online: starling voters set laptop"}
      - {eval_time: 18m, alertname: StarlingQuorumLost}

  - name: with intermittent power, a lost quorum raises an alert only if the node warns
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="a",swarm="orchard",member="a"}', values: 1x20}
      - {series: 'starling_member_up{job="s",instance="a",member="a"}', values: 1x20}
      - {series: 'starling_intermittent_power{job="s",instance="a"}', values: 1x20}
      - {series: 'starling_members{job="s",instance="a",state="alive"}', values: 3x20}
      - {series: 'starling_deciding_seats{job="s",instance="a"}', values: 4x20}
      - {series: 'starling_deciding_needed{job="s",instance="a"}', values: 3x20}
      - {series: 'starling_deciding_on{job="s",instance="a"}', values: 3x5 2x15}
      - {series: 'starling_warning{job="s",instance="a",code="no_quorum"}', values: _x12 1x8}
    alert_rule_test:
      - {eval_time: 5m, alertname: StarlingQuorumInDanger}
      - {eval_time: 10m, alertname: StarlingQuorumLost}
      - eval_time: 15m
        alertname: StarlingQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, swarm: orchard}
            exp_annotations: {summary: "Only 2 voters are online, so no rollout can start or advance.", next: "Switch on a voter, or choose voters that are online: starling voters set laptop"}

  - name: a condition that several nodes report raises one alert
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="a",swarm="orchard",member="a"}', values: 1x5}
      - {series: 'starling_node_info{job="s",instance="r",swarm="orchard",member="r01"}', values: 1x5}
      - {series: 'starling_member_up{job="s",instance="a",member="a"}', values: 1x5}
      - {series: 'starling_rollout_held{job="s",instance="a",component="app"}', values: 0 1x4}
      - {series: 'starling_rollout_held{job="s",instance="r",component="app"}', values: 0 1x4}
      - {series: 'starling_updates_frozen{job="s",instance="a"}', values: 0 1x4}
      - {series: 'starling_updates_frozen{job="s",instance="r"}', values: 0 1x4}
      - {series: 'starling_warning{job="s",instance="a",code="trust_expires"}', values: _ 1x4}
      - {series: 'starling_warning{job="s",instance="a",code="clock"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 0m, alertname: StarlingRolloutHeld}
      - {eval_time: 0m, alertname: StarlingUpdatesFrozen}
      - {eval_time: 0m, alertname: StarlingTrustAges}
      - eval_time: 2m
        alertname: StarlingRolloutHeld
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, component: app}
            exp_annotations: {summary: The rollout of app is held., next: starling rollout explain}
      - eval_time: 2m
        alertname: StarlingUpdatesFrozen
        exp_alerts:
          - exp_labels: {severity: info, swarm: orchard}
            exp_annotations: {summary: Updates are frozen., next: "When it is safe, run: starling freeze --clear"}
      - eval_time: 2m
        alertname: StarlingTrustAges
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, code: trust_expires}
            exp_annotations: {summary: "The trust metadata expires soon, or has expired.", next: "On the operator's laptop, run: starling key renew"}

  - name: a scraped robot's own metrics are used while they are fresh; the base station covers the other robots
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="a",swarm="orchard",member="a"}', values: 1x20}
      - {series: 'starling_member_up{job="s",instance="a",member="a"}', values: 1x20}
      - {series: 'starling_node_info{job="s",instance="r",swarm="orchard",member="r01"}', values: 1x20}
      - {series: 'starling_measured{job="s",instance="r",metric="battery_percent"}', values: 15x2 12x17}
      - {series: 'starling_measured_age_seconds{job="s",instance="r",metric="battery_percent"}', values: 5x9 1000x10}
      - {series: 'starling_measured{job="s",instance="r",metric="disk_percent"}', values: 95x2 97x17}
      - {series: 'starling_measured_age_seconds{job="s",instance="r",metric="disk_percent"}', values: 5x20}
      - {series: 'starling_threshold_breached{job="s",instance="r",threshold="motor_celsius"}', values: 1x20}
      - {series: 'starling_alert{job="s",instance="a",rule="battery",member="r01"}', values: 1x20}
      - {series: 'starling_alert{job="s",instance="a",rule="battery",member="r02"}', values: 1x20}
      - {series: 'starling_alert{job="s",instance="a",rule="lies",member="r01"}', values: 1x20}
      - {series: 'starling_warning{job="s",instance="a",code="alerts_unsent"}', values: 1x20}
    alert_rule_test:
      - {eval_time: 2m, alertname: StarlingBatteryLow}
      - {eval_time: 2m, alertname: StarlingDiskFull}
      - eval_time: 5m
        alertname: StarlingBatteryLow
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: r01, job: s, instance: r, metric: battery_percent}
            exp_annotations: {summary: The battery of r01 is at 12%., next: Charge the robot.}
      - {eval_time: 16m, alertname: StarlingBatteryLow}
      - eval_time: 5m
        alertname: StarlingDiskFull
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: r01, job: s, instance: r, metric: disk_percent}
            exp_annotations: {summary: The disk of r01 is 97% full., next: Free disk space on that machine. starling store gc may help.}
      - eval_time: 5m
        alertname: StarlingThresholdBreached
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: r01, job: s, instance: r, threshold: motor_celsius}
            exp_annotations: {summary: r01 breaches its threshold motor_celsius., next: starling metrics r01}
      - eval_time: 5m
        alertname: StarlingMemberAlert
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: r02, rule: battery}
            exp_annotations: {summary: The alert battery is firing for r02., next: starling alerts}
          - exp_labels: {severity: warning, swarm: orchard, member: r01, rule: lies}
            exp_annotations: {summary: The alert lies is firing for r01., next: starling alerts}
      - {eval_time: 5m, alertname: StarlingAlertsDoNotGetOut}
      - eval_time: 11m
        alertname: StarlingAlertsDoNotGetOut
        exp_alerts:
          - exp_labels: {severity: warning, swarm: orchard, member: a, job: s, instance: a, code: alerts_unsent}
            exp_annotations: {summary: The alerts of a cannot be delivered through its command or webhook., next: "On that machine, run: starling alerts test"}

  - name: only robots are scraped
    interval: 1m
    input_series:
      - {series: 'starling_node_info{job="s",instance="r",swarm="orchard",member="r01"}', values: 1x20}
    alert_rule_test:
      - eval_time: 11m
        alertname: StarlingNotWatched
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Prometheus scrapes no operator's node or base station, so the swarm is not monitored.", next: "Set prometheus: true on a base station or an operator's node, and scrape that node."}
