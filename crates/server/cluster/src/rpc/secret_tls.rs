//! Mutual TLS without certificates. All members derive the same Ed25519 key pair from the shared secret, present it as a
//! raw public key (RFC 7250), and accept no other. That key only authenticates: the traffic keys are new for each
//! connection, so a secret that leaks later does not reveal recorded traffic.

use super::tls::{self, Configs};
use ring::hkdf;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::ring::sign::any_eddsa_type;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible,
    ServerConfig, SignatureScheme,
};
use std::sync::Arc;

/// ALPN protocol. It differs from that of TLS with certificates, so that members can name this mismatch.
const PROTOCOL: &[u8] = b"farad-peer-secret";

const SALT: &[u8] = b"farad";

/// Separates this key from the others that are derived from the secret.
const PURPOSE: &[u8] = b"peer tls v1 ed25519";

/// The PKCS #8 encoding of an Ed25519 private key is this prefix and the key's 32 bytes (RFC 8410, section 7).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

pub fn configs(secret: &str) -> Result<Configs, Error> {
    let provider = tls::provider();
    let key = derive_key(secret)?;
    let public_key =
        key.public_key().ok_or_else(|| Error::General("the key has no public part".to_owned()))?;
    let public_key = public_key.into_owned();
    let presented = Arc::new(CertifiedKey::new(vec![public_key.to_vec().into()], key));
    let verifier = Arc::new(SameKey { public_key, algorithms: provider.signature_verification_algorithms });

    let server = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(verifier.clone())
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(presented.clone())));
    let client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(presented)));
    Ok(Configs::new(server, client, PROTOCOL))
}

pub(super) fn derive_key(secret: &str) -> Result<Arc<dyn SigningKey>, Error> {
    let mut seed = [0; 32];
    hkdf::Salt::new(hkdf::HKDF_SHA256, SALT)
        .extract(secret.as_bytes())
        .expand(&[PURPOSE], hkdf::HKDF_SHA256)
        .and_then(|material| material.fill(&mut seed))
        .map_err(|_| Error::General("HKDF failed".to_owned()))?;
    any_eddsa_type(&PrivatePkcs8KeyDer::from([PKCS8_PREFIX, &seed].concat()))
}

/// Accepts a peer that proves that it has this member's own key.
#[derive(Debug)]
struct SameKey {
    public_key: SubjectPublicKeyInfoDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl SameKey {
    /// [`tls::refusal`] reports this error, and the alert that it causes, as a different secret.
    fn check_key(&self, presented: &CertificateDer<'_>) -> Result<(), Error> {
        if presented[..] == self.public_key[..] {
            Ok(())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    fn check_signature(
        &self,
        message: &[u8],
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(message, &self.public_key, signature, &self.algorithms)
    }
}

impl ServerCertVerifier for SameKey {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check_key(presented).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _presented: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        _presented: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for SameKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check_key(presented).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _presented: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        _presented: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    /// Presents the public key of `presented`, and signs with the private key of `signing`.
    fn key(presented: &str, signing: &str) -> Arc<CertifiedKey> {
        let public_key = derive_key(presented).unwrap().public_key().unwrap().to_vec();
        Arc::new(CertifiedKey::new(vec![public_key.into()], derive_key(signing).unwrap()))
    }

    /// Whether both sides complete the handshake. Both expect the key of the secret "right".
    async fn connects(client_key: Arc<CertifiedKey>, server_key: Arc<CertifiedKey>) -> bool {
        let configs = configs("right").unwrap();
        let mut client = ClientConfig::clone(&configs.client);
        client.client_auth_cert_resolver = Arc::new(AlwaysResolvesClientRawPublicKeys::new(client_key));
        let mut server = ServerConfig::clone(&configs.server);
        server.cert_resolver = Arc::new(AlwaysResolvesServerRawPublicKeys::new(server_key));

        let (near, far) = tokio::io::duplex(1 << 16);
        let (dialed, accepted) = tokio::join!(
            TlsConnector::from(Arc::new(client)).connect("m2.test".try_into().unwrap(), near),
            TlsAcceptor::from(Arc::new(server)).accept(far),
        );
        dialed.is_ok() && accepted.is_ok()
    }

    #[tokio::test]
    async fn each_side_must_have_the_private_key_of_the_secret() {
        let right = || key("right", "right");
        assert!(connects(right(), right()).await);
        for wrong in [key("wrong", "wrong"), key("right", "wrong")] {
            assert!(!connects(wrong.clone(), right()).await);
            assert!(!connects(right(), wrong).await);
        }
    }
}
