// src/transport/distinguished_name.cc: the subject of a certificate as Java prints it.
#include "transport/distinguished_name.h"

#include <openssl/objects.h>

#include <string_view>
#include <vector>

#include "millrace/base/encoding.h"

namespace millrace::transport {
namespace {

/// The only attributes that have a keyword there; others are written by number.
const char* keyword_of(int nid) {
    switch (nid) {
        case NID_commonName: return "CN";
        case NID_countryName: return "C";
        case NID_localityName: return "L";
        case NID_stateOrProvinceName: return "ST";
        case NID_organizationName: return "O";
        case NID_organizationalUnitName: return "OU";
        case NID_streetAddress: return "STREET";
        case NID_domainComponent: return "DC";
        case NID_userId: return "UID";
        default: return nullptr;
    }
}

std::string escaped(std::string_view text) {
    const size_t first = text.find_first_not_of(' ');
    const size_t last = text.find_last_not_of(' ');
    std::string out;
    for (size_t i = 0; i < text.size(); ++i) {
        const bool outer_blank = text[i] == ' ' && (first == std::string_view::npos || i < first || i > last);
        if (outer_blank || std::string_view(",=+<>#;\"\\").find(text[i]) != std::string_view::npos) out += '\\';
        out += text[i];
    }
    return out;
}

std::string number_of(const ASN1_OBJECT* object) {
    const int size = OBJ_obj2txt(nullptr, 0, object, 1);
    std::string text(static_cast<size_t>(size > 0 ? size : 0) + 1, '\0');
    OBJ_obj2txt(text.data(), static_cast<int>(text.size()), object, 1);
    text.pop_back();
    return text;
}

/// "#1605..." : the value with its type and length.
std::string encoded(const ASN1_STRING* value) {
    ASN1_TYPE* any = ASN1_TYPE_new();
    unsigned char* bytes = nullptr;
    int size = 0;
    if (any != nullptr && ASN1_TYPE_set1(any, ASN1_STRING_type(value), value) == 1) {
        size = i2d_ASN1_TYPE(any, &bytes);
    }
    ASN1_TYPE_free(any);
    std::string text = "#" + hex_text({bytes, size > 0 ? static_cast<size_t>(size) : 0});
    OPENSSL_free(bytes);
    return text;
}

std::string attribute(const X509_NAME_ENTRY* entry) {
    const ASN1_OBJECT* object = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
    const char* keyword = keyword_of(OBJ_obj2nid(object));
    unsigned char* utf8 = nullptr;
    const int size = keyword == nullptr ? -1 : ASN1_STRING_to_UTF8(&utf8, value);
    if (size < 0) return number_of(object) + "=" + encoded(value);
    std::string text = std::string(keyword) + "=" +
                       escaped({reinterpret_cast<const char*>(utf8), static_cast<size_t>(size)});
    OPENSSL_free(utf8);
    return text;
}

}  // namespace

std::string java_name(const X509_NAME* name, std::string_view between) {
    // Attributes of one set belong together; the last set stands first.
    std::vector<std::string> sets;
    int set = -1;
    for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
        const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, i);
        if (!sets.empty() && X509_NAME_ENTRY_set(entry) == set) {
            sets.back() += "+" + attribute(entry);
        } else {
            sets.push_back(attribute(entry));
        }
        set = X509_NAME_ENTRY_set(entry);
    }
    std::string text;
    for (auto it = sets.rbegin(); it != sets.rend(); ++it) text.append(text.empty() ? "" : between).append(*it);
    return text;
}

}  // namespace millrace::transport
