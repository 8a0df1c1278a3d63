#!/usr/bin/env bash
# tests/golden/tls/make.sh: makes the key stores of this folder anew, with Java's keytool and openssl.
# Store password: store-secret. Key password of separate.jks and of locked.pem: key-secret.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12 ./*.pem
key=(-genkeypair -alias node -keyalg EC -groupname secp256r1 -validity 36500 -storepass store-secret
     -dname "CN=kafka1.example.com,OU=Dev Ops,O=A\\, B,ST=Käfer,C=DE" -ext "SAN=dns:kafka1.example.com,ip:10.0.0.1")
keytool "${key[@]}" -keystore same.jks -storetype JKS -keypass store-secret
keytool "${key[@]}" -keystore separate.jks -storetype JKS -keypass key-secret
keytool "${key[@]}" -keystore java.p12 -storetype PKCS12
keytool -exportcert -rfc -alias node -keystore java.p12 -storepass store-secret -file certificate.pem
for type in JKS PKCS12; do
    keytool -importcert -noprompt -alias ca -file certificate.pem -storetype $type -storepass store-secret \
        -keystore "trust.$([ $type = JKS ] && echo jks || echo p12)"
done
openssl pkcs12 -in java.p12 -passin pass:store-secret -nodes -nocerts -out key.pem
openssl pkcs12 -export -legacy -inkey key.pem -in certificate.pem -passout pass:store-secret -out legacy.p12
openssl pkcs8 -topk8 -in key.pem -passout pass:key-secret -out locked-key.pem
cat locked-key.pem certificate.pem > locked.pem
cat key.pem certificate.pem > plain.pem
# A subject with everything that Java prints in a way of its own.
openssl req -x509 -key key.pem -days 36500 -utf8 -multivalue-rdn -out names.pem \
    -subj '/C=DE/street=A 1/emailAddress=a@b.c/O=Ex+OU=K #1/UID=u;1/serialNumber=77/CN= a=b<c>"Käfer" '
rm key.pem locked-key.pem
# A key with its issuer, and stores that add a second key and a trusted certificate to it.
made=(-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500)
for name in company partner; do openssl req "${made[@]}" -subj /CN=$name -keyout $name.key -out $name.crt; done
openssl req "${made[@]}" -subj /CN=signed -CA company.crt -CAkey company.key -keyout signed.key -out signed.crt
openssl pkcs12 -export -inkey signed.key -in signed.crt -certfile company.crt -name signed \
    -passout pass:store-secret -out signed.p12
cp java.p12 several.p12
import=(-importkeystore -srcstorepass store-secret -deststorepass store-secret)
keytool "${import[@]}" -srckeystore signed.p12 -destkeystore several.p12
keytool -importcert -noprompt -alias partner -file partner.crt -storepass store-secret -keystore several.p12
keytool "${import[@]}" -srckeystore several.p12 -destkeystore several.jks -deststoretype JKS
rm ./*.key ./*.crt
