# Scrapes the three nodes of docs/operate/cluster.md: prometheus --config.file=deploy/prometheus/prometheus.yaml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: quorate
    static_configs:
      - targets: ['127.0.0.1:7300', '127.0.0.1:7310', '127.0.0.1:7320']
    # A cluster with a secret requires a user, which needs no rights:
    #   quorate ca > ca.crt
    #   quorate users set prometheus on --generate-password > prometheus.password
    #
    # scheme: https
    # tls_config: {ca_file: ca.crt}
    # authorization: {credentials_file: prometheus.password}
